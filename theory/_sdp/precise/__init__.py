"""Our own interior-point methods, in doubles and in more digits."""
