"""The proved and the forced times of a comparison, and the verdict on its bounds."""
