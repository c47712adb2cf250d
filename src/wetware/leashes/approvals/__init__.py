"""Approvals: requests that programs send to people, and the routing of the replies.

`question.py` defines a request, and `open_questions.py` holds it until it is answered. `ww approve` and
`ww ui` reach a local program's requests through `control_sockets.py`, and those of a cluster through
`cluster_questions.py`. `server.py` has the capability that lists and answers them.
"""
