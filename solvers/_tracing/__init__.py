"""A step as data: the tracer records it, and every reading interprets the record.

``graph`` is the record, ``tracer`` and ``stand_ins`` make it, and ``program`` keeps the graphs of one step.
Before a graph counts, ``probe`` compares it with a call on arrays, and ``side_effects`` watches what else it does.
``time_dependence`` reads how the graphs use t, as far as the ``horizon`` of a question.  ``measure`` traces measures.
``source`` and ``latex`` write graphs out.
"""
