"""The subset of E2B's API that docs/gateway.md states, translated to kept sandboxes."""
