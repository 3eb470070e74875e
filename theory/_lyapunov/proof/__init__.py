"""The program that proves a rate, and the choice among its bounds."""
