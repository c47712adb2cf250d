"""Runs a customer's script, which reads input.csv and writes output.csv. It has no capabilities."""

import runpy

_ = runpy.run_path("script.py", run_name="__main__")  # a final expression would become the job's value
