"""Sturdy references: bearer tokens that outlive a connection and can be exchanged for a capability.

    refs = SturdyRefs(Sealer(key), restore=lambda name: objects[name])
    ref = refs.save(b"inbox/7")  # or refs.save_live(client), which lasts as long as `refs`
    client_hook = refs.restore(SturdyRef(ref.reveal()))

Invariants:

1. A token is encrypted and then authenticated, so it reveals nothing and cannot be forged.
2. `repr`, `str` and errors never show a token; only `reveal` does.
3. Modified, foreign, revoked and expired tokens get the same error, so an attacker learns nothing.
4. There is no clock and no file: `now` is an argument, and the caller can persist `revoked`.

Sealing uses only HMAC-SHA256 from the standard library: a keystream from a nonce in counter mode, then a tag
over nonce and ciphertext, each with its own key (encrypt-then-MAC; H. Krawczyk, CRYPTO 2001).
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
from struct import Struct
from typing import TYPE_CHECKING, Final

from wetware.capnp.client import Client, hook_of
from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import LimitError, LocalError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp import hooks

__all__ = ["Sealer", "SturdyRef", "SturdyRefs"]

_NONCE_BYTES: Final = 16
_TAG_BYTES: Final = 32
_TOKEN_HEADER_FORMAT: Final = Struct("<Bd")
_KIND_NAMED: Final = 0
_KIND_LIVE: Final = 1


class SturdyRef:
    """A bearer token for a capability."""

    __slots__ = ("_token",)

    def __init__(self, token: bytes) -> None:
        self._token = bytes(token)

    def reveal(self) -> bytes:
        """Return the token's bytes, which are secret."""
        return self._token

    @property
    def fingerprint(self) -> str:
        """An identifier for logs and lists that does not reveal the token."""
        return hashlib.sha256(self._token).hexdigest()[:16]

    def __repr__(self) -> str:
        return f"<SturdyRef {self.fingerprint}, secret>"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, SturdyRef) and hmac.compare_digest(self._token, other._token)

    def __hash__(self) -> int:
        return hash(self.fingerprint)


class Sealer:
    """Encrypts and authenticates byte strings.

    Args:
        key: at least 32 random bytes, as from `secrets.token_bytes`. Tokens stay valid only as long as this
            key is kept.
        older: previous keys, whose tokens are still accepted.
    """

    __slots__ = ("_keys",)

    def __init__(self, key: bytes, *, older: tuple[bytes, ...] = ()) -> None:
        for one in (key, *older):
            if len(one) < 32:
                raise LocalError("a sealing key must be at least 32 bytes long; use secrets.token_bytes(32)")
        self._keys = [
            (
                hmac.digest(one, b"wetware sturdy seal", "sha256"),
                hmac.digest(one, b"wetware sturdy tag", "sha256"),
            )
            for one in (key, *older)
        ]

    def __repr__(self) -> str:
        return f"<Sealer with {len(self._keys)} secret keys>"

    def seal(self, text: bytes) -> bytes:
        """Return a new, randomized token that contains `text`."""
        seal, tag = self._keys[0]
        nonce = secrets.token_bytes(_NONCE_BYTES)
        body = nonce + _xor_keystream(seal, nonce, text)
        return body + hmac.digest(tag, body, "sha256")

    def open(self, token: bytes) -> bytes | None:
        """Return the content of a token, or None if it was not sealed with one of these keys."""
        if len(token) < _NONCE_BYTES + _TAG_BYTES:
            return None
        body, given = token[:-_TAG_BYTES], token[-_TAG_BYTES:]
        for seal, tag in self._keys:
            if hmac.compare_digest(hmac.digest(tag, body, "sha256"), given):
                return _xor_keystream(seal, body[:_NONCE_BYTES], body[_NONCE_BYTES:])
        return None


def _xor_keystream(key: bytes, nonce: bytes, text: bytes) -> bytes:
    stream = b"".join(
        hmac.digest(key, nonce + block.to_bytes(4, "little"), "sha256")
        for block in range((len(text) + 31) // 32)
    )
    return (int.from_bytes(text, "little") ^ int.from_bytes(stream[: len(text)], "little")).to_bytes(
        len(text), "little"
    )


class SturdyRefs:
    """Saves and restores capabilities.

    Args:
        sealer: creates and opens the tokens.
        restore: returns the capability that was saved under a name, or None if it no longer exists.
        limit: the maximum number of capabilities saved with `save_live`. The same limit applies to the number
            of revoked tokens from `save`.
    """

    __slots__ = ("_limit", "_live", "_restore", "_sealer", "revoked")

    def __init__(
        self,
        sealer: Sealer,
        restore: Callable[[bytes], Client | hooks.ServerBase | hooks.Hook | None] | None = None,
        *,
        limit: int = 100_000,
    ) -> None:
        self._sealer = sealer
        self._restore = restore
        self._live: dict[bytes, hooks.Hook] = {}
        self._limit = limit
        self.revoked: set[bytes] = set()

    def save(self, name: bytes, *, expires: float | None = None) -> SturdyRef:
        """Return a token for the object called `name`. The `restore` callback later looks that name up.

        Unless it expires or is revoked, the token stays valid for as long as the sealing key is kept.

        Args:
            name: the object's local identifier, which the token does not reveal.
            expires: the expiry time in seconds, on the clock that `now` is read from.
        """
        return self._seal(_KIND_NAMED, name, expires)

    def save_live(
        self, capability: Client | hooks.ServerBase | hooks.Hook, *, expires: float | None = None
    ) -> SturdyRef:
        """Return a token for a live capability. The capability is retained until the token is revoked.

        Raises:
            LimitError: too many capabilities are saved.
        """
        if len(self._live) >= self._limit:
            raise LimitError(
                "too many capabilities are saved; revoke some",
                limit="limit",
                used=len(self._live),
                allowed=self._limit,
            )
        hook = hook_of(capability)
        if hook is None:
            raise LocalError("a null capability cannot be saved")
        name = secrets.token_bytes(16)
        self._live[name] = hook
        return self._seal(_KIND_LIVE, name, expires)

    def restore(self, ref: SturdyRef, *, now: float | None = None) -> hooks.Hook:
        """Return the capability of a token.

        Raises:
            FailedError: the token is invalid, revoked or expired.
        """
        kind, name, expires = self._open(ref)
        if kind is None or (expires and (now is None or now >= expires)):
            raise _invalid_token_error()
        if self._digest(ref) in self.revoked:
            raise _invalid_token_error()
        if kind == _KIND_LIVE:
            hook = self._live.get(name)
        else:
            hook = hook_of(self._restore(name)) if self._restore is not None else None
        if hook is None:
            raise _invalid_token_error()
        return hook

    def revoke(self, ref: SturdyRef) -> None:
        """Reject this token from now on. If the token came from `save_live`, release its capability."""
        kind, name, _ = self._open(ref)
        if kind == _KIND_LIVE:
            self._live.pop(name, None)
        elif kind == _KIND_NAMED:
            if len(self.revoked) >= self._limit:
                raise LimitError(
                    "the list of revoked tokens is full; change the sealing key instead",
                    limit="limit",
                    allowed=self._limit,
                )
            self.revoked.add(self._digest(ref))

    def _seal(self, kind: int, name: bytes, expires: float | None) -> SturdyRef:
        return SturdyRef(self._sealer.seal(_TOKEN_HEADER_FORMAT.pack(kind, expires or 0.0) + name))

    def _open(self, ref: SturdyRef) -> tuple[int | None, bytes, float]:
        text = self._sealer.open(ref.reveal())
        if text is None or len(text) < _TOKEN_HEADER_FORMAT.size:
            return None, b"", 0.0
        kind, expires = _TOKEN_HEADER_FORMAT.unpack_from(text)
        return kind, text[_TOKEN_HEADER_FORMAT.size :], expires

    @staticmethod
    def _digest(ref: SturdyRef) -> bytes:
        return hashlib.sha256(ref.reveal()).digest()


def _invalid_token_error() -> FailedError:
    return FailedError("invalid sturdy reference: it was revoked, has expired, or was never issued")
