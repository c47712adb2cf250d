"""A signal ends a command silently, wherever it interrupts the code."""

import signal

import pytest

pytestmark = pytest.mark.usefixtures("real_processes")

PRELUDE = """
    import asyncio, signal, sys
    from wetware.cli import termination

    termination.EXIT_TIMEOUT_SECONDS = 600
    signal.signal(signal.SIGINT, signal.default_int_handler)

    def interrupt(*_):
        signal.raise_signal({number})

    def class_definition():  # Python adds a note to the exception
        type("Owner", (), dict(field=type("Field", (), dict(__set_name__=interrupt))()))

    def finalizer():  # Python discards the exception
        type("Garbage", (), dict(__del__=interrupt))()

    def loop_creation():  # leaves a half-built loop, and a coroutine that is never awaited
        asyncio.SelectorEventLoop._make_self_pipe = interrupt
        asyncio.run(asyncio.sleep(0))

    def task():  # leaves a task whose exception is never retrieved
        async def child():
            interrupt()

        async def parent():
            asyncio.create_task(child())
            await asyncio.Event().wait()

        signal.signal(signal.SIGINT, signal.SIG_IGN)  # as in a script's background job
        asyncio.run(parent())

    def threading_import():
        sys.modules["threading"] = type(sys)("threading")
        interrupt()

    def failing_cleanup():
        try:
            interrupt()
        finally:
            raise OSError("the disk is full")

    class Finder:
        def find_spec(self, name, *_):
            if name == {module!r}:
                sys.meta_path.remove(self)
                {place}()

    def flush(flush=sys.stdout.flush):  # the garbage collector can run at any time before the exit
        import gc
        gc.collect()
        flush()

    sys.meta_path.insert(0, Finder())
    sys.stdout.flush = flush
"""
COMMAND_MODULE = "wetware.cli.completion"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("place", "module", "number"),
    [
        ("class_definition", COMMAND_MODULE, signal.SIGTERM),
        ("class_definition", COMMAND_MODULE, signal.SIGINT),
        ("class_definition", "click", signal.SIGINT),
        ("finalizer", COMMAND_MODULE, signal.SIGTERM),
        ("finalizer", COMMAND_MODULE, signal.SIGINT),
        ("loop_creation", COMMAND_MODULE, signal.SIGTERM),
        ("loop_creation", COMMAND_MODULE, signal.SIGINT),
        ("task", COMMAND_MODULE, signal.SIGTERM),
        ("threading_import", "click", signal.SIGTERM),
    ],
)
def test_signal_ends_a_command_silently(fleet, place, module, number):
    fleet.patch(PRELUDE.format(place=place, module=module, number=int(number)))
    done = fleet.ww("completion", "bash", code=128 + number)
    assert (done.stdout, done.stderr.strip()) == (b"", b"")


def test_error_during_the_cleanup_after_a_signal_is_reported(fleet):
    fleet.patch(PRELUDE.format(place="failing_cleanup", module=COMMAND_MODULE, number=int(signal.SIGTERM)))
    assert fleet.ww("completion", "bash", code=1).stderr == b"ww: error: the disk is full\n"
