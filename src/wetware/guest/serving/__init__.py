"""The guest side of a web application: an ASGI server that receives its requests from the node."""
