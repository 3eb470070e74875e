"""The searches and answers behind the three older doors, which take no noise.  ``rate`` falls back on them."""
