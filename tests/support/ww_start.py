"""How tests start `ww` without its installed script. `forking.py` recognises this program."""

START = "from wetware.cli.main import main; main()"
