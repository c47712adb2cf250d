"""The source of the component in which Python programs run: `guest.wit` and `app.py`.

`wetware/wasm/python/` builds it on the user's machine. The host never imports it.
"""
