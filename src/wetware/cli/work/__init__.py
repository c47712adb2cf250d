"""The commands for durable work: `ww job`, `ww service`, `ww function`, `ww work` and `ww secret`."""
