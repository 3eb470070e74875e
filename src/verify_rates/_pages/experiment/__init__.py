"""The experiment on a paper's page: its calls of ``compare``, their stored results, and what the page makes of them."""
