"""Login: valid logins succeed, and attacks are rejected."""

import pytest

from wetware.capnp.wire.framing import frame
from wetware.cluster.core.login import LOGIN_PURPOSE, AccountSigner, Channel, Login, LoginError
from wetware.cluster.keys.envelope import EnvelopePurpose, seal
from wetware.cluster.keys.identity import NodeKey
from wetware.errors import ClosedError, LocalError
from wetware.schema.cluster_capnp import Challenge


def key(number):
    return NodeKey(bytes([number]) * 32)


NODE, ACCOUNT, ROGUE = key(1), key(2), key(3)
NONCE = bytes(range(16))


def tls(which):
    """Return the hash of a TLS key."""
    return bytes([which.peer.public_key[0]]) * 32


def channel(local, remote):
    return Channel(local.peer, remote.peer, tls(local), tls(remote))


def begin(node=NODE, account=ACCOUNT, nonce=NONCE, now=0.0):
    return Login(channel(node, account), nonce, now)


def test_account_is_logged_in_after_it_signs_the_challenge():
    login = begin()
    signed = AccountSigner(ACCOUNT, channel(ACCOUNT, NODE)).sign(login.challenge)
    assert login.finish(signed, 1.0) == ACCOUNT.peer


@pytest.mark.guarantee("replay")
def test_a_relayed_challenge_is_not_signed():
    """The account dials a rogue node, which dials the real node and relays its challenge."""
    at_node = begin(NODE, ROGUE)
    signer = AccountSigner(ACCOUNT, channel(ACCOUNT, ROGUE))
    with pytest.raises(LoginError, match="relayed"):
        signer.sign(at_node.challenge)
    # A challenge that the rogue creates itself is useless at the real node.
    forged = begin(ROGUE, ACCOUNT)
    signed = signer.sign(forged.challenge)
    with pytest.raises(LoginError, match="does not match the login challenge"):
        at_node.finish(signed, 1.0)


def test_man_in_the_middle_is_detected():
    """The attacker terminates both channels. Even with both peer ids, it shows its own TLS key."""
    to_rogue = Channel(ACCOUNT.peer, NODE.peer, tls(ACCOUNT), tls(ROGUE))
    from_rogue = Channel(NODE.peer, ACCOUNT.peer, tls(NODE), tls(ROGUE))
    login = Login(from_rogue, NONCE, 0.0)
    with pytest.raises(LoginError, match="man-in-the-middle"):
        AccountSigner(ACCOUNT, to_rogue).sign(login.challenge)


def test_login_is_rejected_if_it_is_signed_with_the_wrong_key_or_for_another_nonce_or_connection():
    good = begin()
    signed = AccountSigner(ACCOUNT, channel(ACCOUNT, NODE)).sign(good.challenge)

    # replayed on the next login, whose nonce differs
    with pytest.raises(LoginError, match="does not match the login challenge"):
        begin(nonce=NONCE[::-1]).finish(signed, 1.0)
    # the right challenge signed by another key
    with pytest.raises(LoginError, match="but the peer on this channel is"):
        begin().finish(seal(ROGUE, LOGIN_PURPOSE, good.challenge), 1.0)
    # on another channel of the same account, even with an equal nonce
    other = Login(Channel(NODE.peer, ACCOUNT.peer, tls(NODE), b"\7" * 32), NONCE, 0.0)
    with pytest.raises(LoginError, match="does not match the login challenge"):
        other.finish(signed, 1.0)
    # at another node
    with pytest.raises(LoginError, match="does not match the login challenge"):
        begin(key(4), ACCOUNT).finish(signed, 1.0)
    # a signature for another purpose
    for use in (
        EnvelopePurpose("ww.heartbeat", LOGIN_PURPOSE.payload_type),
        EnvelopePurpose(LOGIN_PURPOSE.domain, b"\xde\xea"),
    ):
        with pytest.raises(LoginError, match="not a signed challenge"):
            begin().finish(seal(ACCOUNT, use, good.challenge), 1.0)
    # no signature
    for nothing in (b"", b"\0", good.challenge):
        with pytest.raises(LoginError):
            begin().finish(nothing, 1.0)
    assert good.finish(signed, 1.0) == ACCOUNT.peer


@pytest.mark.guarantee("replay")
def test_challenge_is_single_use():
    login = begin()
    signed = AccountSigner(ACCOUNT, channel(ACCOUNT, NODE)).sign(login.challenge)
    login.finish(signed, 1.0)
    with pytest.raises(ClosedError):
        login.finish(signed, 1.0)
    # A wrong response also consumes the challenge.
    login = begin()
    with pytest.raises(LoginError):
        login.finish(b"guess", 1.0)
    with pytest.raises(ClosedError):
        login.finish(signed, 1.0)


def test_challenge_expires():
    signed = AccountSigner(ACCOUNT, channel(ACCOUNT, NODE)).sign(begin().challenge)
    assert begin().finish(signed, 4.999) == ACCOUNT.peer
    with pytest.raises(LoginError, match="has expired"):
        begin().finish(signed, 5.0)


@pytest.mark.parametrize("size", [0, 1, 15, 17, 32, 1000])
def test_wrong_nonce_size_is_rejected(size):
    with pytest.raises(LocalError, match="16 bytes"):
        begin(nonce=bytes(size))
    challenge = frame(
        Challenge.new(
            nonce=bytes(size),
            server=NODE.peer.binary,
            client=ACCOUNT.peer.binary,
            server_key=tls(NODE),
            client_key=tls(ACCOUNT),
        )
    )
    with pytest.raises(LoginError, match="nonce"):
        AccountSigner(ACCOUNT, channel(ACCOUNT, NODE)).sign(challenge)


def test_challenge_for_another_account_is_not_signed():
    with pytest.raises(LoginError, match="another account"):
        AccountSigner(ACCOUNT, channel(ACCOUNT, NODE)).sign(begin(NODE, ROGUE).challenge)


def test_signer_refuses_a_nonce_that_is_not_part_of_a_challenge():
    """A bare 16-byte nonce is not bound to a channel, so it could be relayed."""
    for challenge in (NONCE, b"", b"\xff" * 16, bytes(5000)):
        with pytest.raises(LoginError):
            AccountSigner(ACCOUNT, channel(ACCOUNT, NODE)).sign(challenge)


def test_signer_is_single_use():
    signer = AccountSigner(ACCOUNT, channel(ACCOUNT, NODE))
    with pytest.raises(LoginError):
        signer.sign(b"malformed login challenge")  # nothing was signed, so the signer is still usable
    signer.sign(begin().challenge)
    with pytest.raises(ClosedError):
        signer.sign(begin().challenge)
    with pytest.raises(LocalError, match="not established with this account's key"):
        AccountSigner(ROGUE, channel(ACCOUNT, NODE))
    with pytest.raises(LocalError, match="hashes"):
        Channel(NODE.peer, ACCOUNT.peer, b"", b"")
