"""A webhook that handles each event once, however often its sender repeats it within 30 days."""

import time

from local_nodes import run

from wetware.guest import keyed

REMEMBER_SECONDS = 30 * 86_400
IDS_PER_CALL = 20


class Webhook:
    def __init__(self):
        self.paid = 0
        self.is_forgetting = False

    async def receive(self, event_id, cents):
        if await keyed.rows.get(("seen", event_id), False):
            return "duplicate"
        self.paid += cents
        keyed.rows.put(("seen", event_id), True)
        keyed.rows.put(("until", int(time.time()) + REMEMBER_SECONDS, event_id), None)
        if not self.is_forgetting:
            self.is_forgetting = True
            keyed.send(self.forget, delay=REMEMBER_SECONDS, name="forget")
        return "accepted"

    async def forget(self):
        """Delete the oldest ids, and continue when the next one expires."""
        oldest = [key async for key, _ in keyed.rows.scan(("until",), limit=IDS_PER_CALL + 1)]
        for count, (_, until, event_id) in enumerate(oldest):
            if until > time.time() or count == IDS_PER_CALL:
                keyed.send(self.forget, delay=until - time.time(), name="forget")
                return
            keyed.rows.delete(("seen", event_id))
            keyed.rows.delete(("until", until, event_id))
        self.is_forgetting = False

    @keyed.read_only
    def total(self):
        return self.paid


async def main(client):
    hook = (await client.actors.register(Webhook))["payments"]
    print([await hook.receive(event_id, 250) for event_id in ("evt_1", "evt_2", "evt_1")])
    await hook.forget()
    print(await hook.receive("evt_2", 250), await hook.total())


if __name__ == "__main__":
    run(main)
