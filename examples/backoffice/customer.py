"""The durable actor of the back office, with one key for each customer. `app.toml` grants it `functions`."""

from wetware.guest import granted, keyed

MAX_TOTAL_WITHOUT_APPROVAL = 100
MAX_TEXT_LENGTH = 200


def checked(text: str) -> str:
    """Return an agent's text, unless it could pass for further lines of the history."""
    if len(text) > MAX_TEXT_LENGTH or not text.isprintable():
        raise ValueError(f"invalid text: use one line of at most {MAX_TEXT_LENGTH} characters")
    return text


class Customer:
    """A customer's history, which its events hold, and the sum of the refunds that were requested."""

    def __init__(self) -> None:
        self.requested = 0

    def note(self, text: str) -> int:
        """Add a line to the history, and return its number."""
        return keyed.emit(f"note: {checked(text)}")

    def request_refund(self, amount: int, reason: str) -> int:
        """Request a refund, and return its number."""
        if not keyed.key().isalnum():  # it becomes part of the function's name
            raise ValueError(f"invalid customer {keyed.key()!r}: use only letters and digits")
        if not 0 < amount < 1_000_000:
            raise ValueError(f"invalid amount {amount}: use a whole number between 0 and a million")
        number = keyed.emit(f"requested {amount}: {checked(reason)}")
        # The limit applies to the sum, so that an agent cannot avoid it with many small requests.
        self.requested += amount
        needs_approval = self.requested > MAX_TOTAL_WITHOUT_APPROVAL
        # A message is stored together with the state, so each stored request starts its function.
        keyed.send(self.start_refund, number, amount, reason, needs_approval=needs_approval)
        return number

    async def start_refund(self, number: int, amount: int, reason: str, *, needs_approval: bool) -> None:
        """Start the durable function. Its name makes a second start harmless."""
        arguments = keyed.key(), number, amount, reason, needs_approval
        await granted("functions").start("refund", *arguments, name=f"refund-{keyed.key()}-{number}")

    def settle(self, number: int, outcome: str) -> None:
        """Record how a refund has ended."""
        keyed.emit(f"refund {number} {outcome}")

    @keyed.read_only
    def total(self) -> int:
        """Return the sum of the requested refunds."""
        return self.requested
