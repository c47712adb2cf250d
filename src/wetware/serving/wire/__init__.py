"""The protocol between a node and a web application. Both sides import it."""
