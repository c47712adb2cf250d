"""Sums up all refunds. `app.toml` grants the capability `state`, and a job may await at its top level."""
# ruff: noqa: F704, F821, PLE1142

amounts, after = list[float](), ""
while page := await state.items("paid/", after):
    amounts += [float(item["value"]) for item in page]
    after = page[-1]["key"]
await state.put("report", f"{len(amounts)} refunds, {sum(amounts):.2f} in total")
