"""Writes the report. `app.toml` grants `bank` and `state`, and a job may await at its top level."""
# ruff: noqa: F704, F821, PLE1142

await state.put("report", await bank.summary())
