"""Look at the catalogue and the installation."""
