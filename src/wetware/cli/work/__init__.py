"""The commands for durable work: `ww job`, `ww service`, `ww function`, `ww work` and `ww secret`.

They are in `job.py`, `service.py`, `function.py`, `commands.py` and `secret.py`, in that order. Larger
subcommands have their own files, such as `job_logs.py`. `options.py` has the options that they share, and
`job_items.py` reads items from files.
"""
