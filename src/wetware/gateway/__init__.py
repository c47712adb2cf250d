"""The HTTP gateway of `ww gateway`: one module for each protocol, behind one guard."""
