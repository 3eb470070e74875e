"""What theory says: the prediction, the worst case, and the verdict on a bound."""
