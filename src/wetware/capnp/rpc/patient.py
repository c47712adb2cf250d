"""Lets a server tell flow control that it queues its calls (invariant 8 in `core/flow_control.py`)."""

from __future__ import annotations

from typing import Final

from wetware.capnp.rpc.core.capability import PROBE_INTERFACE, Answer, answered_probe

__all__ = ["PATIENT_METHODS"]


async def _answer_probe(_server: object, _params: object, _call: object) -> Answer:
    return answered_probe(is_patient=True)


PATIENT_METHODS: Final = {(PROBE_INTERFACE, 0): ("probe", _answer_probe)}
"""Add these to a server's `METHODS`, and calls that do not fit wait for it for any time."""
