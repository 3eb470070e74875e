"""Each file holds one family of problems and its variants.  New files are found automatically."""
