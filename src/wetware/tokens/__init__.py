"""The tokens and templates of the HTTP gateway, and the sessions that nodes give to tokens."""

GATEWAY_GRANT = "gateway"
"""The grant to exchange a token for a session of its account."""
ADMIN_GRANT = "gateway:admin"
"""The grant to manage the tokens of all accounts, and the templates."""
