"""The kinds of credential, and the stored record against which they are checked.

A *token* is `e2b_` and 40 random hexadecimal digits; some of E2B's clients refuse any other form.
An *access token* reaches one sandbox. It is a signature of the sandbox's id, made with a key that is derived
from a token. So any gateway can issue it without keeping state, and it ends with its token.
A *traffic token* is another such signature, which reaches only the sandbox's ports.

The record holds a hash and a public key. No credential can be computed from it.
"""

from __future__ import annotations

import hashlib
import hmac
import re
import secrets
from dataclasses import dataclass, field
from typing import Final

from wetware.cluster.keys.identity import NodeKey, PeerId, SignatureError
from wetware.tokens.errors import InvalidTokenError, NotPermittedError

__all__ = ["Credential", "TokenRecord", "contains_credential"]

_TOKEN: Final = re.compile(r"e2b_[0-9a-f]{40}")
_ACCESS_TOKEN: Final = re.compile(r"ww[st]_([0-9a-f]{16})_([a-z0-9]{1,64})_[0-9a-f]{128}")
_DOMAIN: Final = "wetware sandbox access"
_TRAFFIC_DOMAIN: Final = "wetware sandbox traffic"
_TRAFFIC_PREFIX: Final = "wwt_"
_ANY_CREDENTIAL: Final = re.compile(f"{_TOKEN.pattern}|{_ACCESS_TOKEN.pattern}".encode())


@dataclass(frozen=True, slots=True)
class TokenRecord:
    """What the store holds about a token.

    Attributes:
        name: the operator's label.
        account: the peer id of the account as which the token acts.
        created: the Unix time of its creation.
        hash: its SHA-256 hash, in hexadecimal. A slow hash would add nothing to 160 random bits.
        verifier: the public key that verifies its access tokens, as a peer id.
    """

    name: str
    account: str
    created: float
    hash: str
    verifier: str

    @property
    def id(self) -> str:
        """The token's public id."""
        return self.hash[:16]


@dataclass(frozen=True, slots=True)
class Credential:
    """A well-formed token, access token or traffic token, which may still be invalid.

    Attributes:
        text: the secret itself.
        token: the public id of the token.
        sandbox: the sandbox of an access token or a traffic token; empty for a token.
        is_for_ports: whether it asks only for that sandbox's ports. A traffic token always does.
    """

    text: str = field(repr=False)
    token: str
    sandbox: str = ""
    is_for_ports: bool = False

    @classmethod
    def of_stranger(cls, sandbox: str) -> Credential:
        """Return what stands for a visitor without a token."""
        return cls("", "", sandbox, is_for_ports=True)

    @property
    def is_public(self) -> bool:
        """Whether it is from `of_stranger`."""
        return not self.text

    @classmethod
    def generate(cls) -> Credential:
        """Return a new token."""
        return cls.parse(f"e2b_{secrets.token_hex(20)}")

    @classmethod
    def parse(cls, text: str) -> Credential:
        """Read a credential. Raises `InvalidTokenError`."""
        if _TOKEN.fullmatch(text):
            return cls(text, _hash(text)[:16])
        if found := _ACCESS_TOKEN.fullmatch(text):
            return cls(text, found[1], found[2], text.startswith(_TRAFFIC_PREFIX))
        raise InvalidTokenError("the token is malformed: use one that `ww token create` has printed")

    @property
    def hash(self) -> str:
        """See `TokenRecord`."""
        return _hash(self.text)

    @property
    def verifier(self) -> str:
        """See `TokenRecord`."""
        return str(self._key().peer)

    def _key(self) -> NodeKey:
        # Without the domain, the stored hash would be the private key.
        return NodeKey(hmac.digest(self.text.encode(), _DOMAIN.encode(), "sha256"))

    def access_token(self, sandbox: str) -> str:
        """Return the access token for a sandbox."""
        return self._signed("wws_", _DOMAIN, sandbox)

    def traffic_token(self, sandbox: str) -> str:
        """Return the traffic token for a sandbox."""
        return self._signed(_TRAFFIC_PREFIX, _TRAFFIC_DOMAIN, sandbox)

    def _signed(self, prefix: str, domain: str, sandbox: str) -> str:
        if self.sandbox:
            raise NotPermittedError("an access token cannot issue others: use the account's token")
        return f"{prefix}{self.token}_{sandbox}_{self._key().sign(domain, sandbox.encode()).hex()}"

    def matches(self, record: TokenRecord) -> bool:
        """Return whether this is the record's token, or was issued with it."""
        if not self.sandbox:
            return hmac.compare_digest(self.hash, record.hash)
        signature = bytes.fromhex(self.text.rpartition("_")[2])
        domain = _TRAFFIC_DOMAIN if self.text.startswith(_TRAFFIC_PREFIX) else _DOMAIN
        try:
            PeerId.parse(record.verifier).verify(signature, domain, self.sandbox.encode())
        except SignatureError:
            return False
        return True


def contains_credential(content: bytes) -> bool:
    """Return whether some part of the bytes has the form of a credential."""
    return _ANY_CREDENTIAL.search(content) is not None


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
