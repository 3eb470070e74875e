"""A page for every paper, generated from its claims and their results."""

# From the class of a result to the file and the function that show it in a notebook; ``views.py`` reads this.
CELLS = {
    "Claim": "notebook.claim_markdown",
    "Entries": "notebook.entries_markdown",
    "Entry": "notebook.entry_markdown",
    "Instance": "notebook.instance_markdown",
    "Lyapunov": "notebook.lyapunov_html",
    "Method": "notebook.method_markdown",
    "Result": "notebook.result_markdown",
}
