"""The web dashboard that `ww ui` serves. `server.py` has the routes, and `page/` the page."""
