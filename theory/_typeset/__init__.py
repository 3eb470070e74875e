"""Answers as theorems for a paper.

``text`` holds paragraphs and displays, and writes them as LaTeX or Markdown.  ``numbers`` writes numbers exactly, or
rounded the safe way.  ``setting`` states a method and its problems, and ``theorems`` adds the bound of each answer.
"""
