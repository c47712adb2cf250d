"""The tokens and templates of the HTTP gateway, and the sessions that nodes give to tokens.

`credentials.py` defines the kinds of token, `templates.py` the packages, limits and grants of the code behind
them, and `registry.py` stores both. `service.py` exchanges a token for a session, and revokes that session
through a membrane. `session.py`, `work.py` and `agent_methods.py` have what a token may do, and `scripts.py`
has the limits of its scripts. `client.py` is the side of the gateway and of an operator's commands.
"""

GATEWAY_GRANT = "gateway"
"""The grant to exchange a token for a session of its account."""
ADMIN_GRANT = "gateway:admin"
"""The grant to manage the tokens of all accounts, and the templates."""
