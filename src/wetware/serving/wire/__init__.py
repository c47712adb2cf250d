"""The stream between a node and a program that serves; both ends import it."""
