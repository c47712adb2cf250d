"""How pip's progress is reported to the user."""

from wetware.wasm.python.pip_output import PipOutput

SKIPPED = (
    "  Skipping link: none of the wheel's tags (cp314-cp314-linux_x86_64) are compatible (run pip debug): "
)
INDEX = "https://index.invalid/packages/ab"


def told(lines, *taken):
    said = []
    output = PipOutput(said.append)
    for line in lines:
        output.read(line)
    return said, output.downgrades(taken)


def test_each_package_is_reported_once():
    lines = [
        "Collecting shapes>=1 (from -r requirements.txt (line 1))",
        "  Downloading shapes-2.0-py3-none-any.whl (1 kB)",
        "Collecting shapes>=1 (from -r requirements.txt (line 1))",
        *[f"  Downloading shapes-1.{minor}-py3-none-any.whl (1 kB)" for minor in range(50, 0, -1)],
        "Using pip 26 from somewhere",
    ]
    said, older = told(lines, ("shapes", "1.1"))
    assert said == [
        "Collecting shapes>=1",
        "Downloading shapes-2.0-py3-none-any.whl (1 kB)",
        "looking for an older shapes that can be used",
    ]
    assert older == ["shapes 1.1 is used instead of 2.0"]


def test_pip_trying_older_versions_is_recognized_as_useless_if_optional_native_code_is_the_only_cause():
    lines = [
        "  Downloading shapes-2.0-py3-none-any.whl (1 kB)",
        f"{SKIPPED}{INDEX}/Fast_Maths-2.0-cp314-cp314-linux_x86_64.whl (from {INDEX})",
        "  Downloading shapes-1.9-py3-none-any.whl (1 kB)",
    ]
    for replaceable, is_futile in (({"fast-maths"}, True), ({"other"}, False), ((), False)):
        output = PipOutput([].append, replaceable)
        for line in lines:
            assert not output.is_futile
            output.read(line)
        assert output.is_futile is is_futile
    pure = "  Downloading fast_maths-1.0-py3-none-any.whl (1 kB)"
    output = PipOutput([].append, {"fast-maths"})
    for line in (*lines[:2], pure, lines[2]):
        output.read(line)
    assert not output.is_futile


def test_downgrade_due_to_native_code_is_reported():
    lines = [f"{SKIPPED}{INDEX}/My_Shapes-1.10-cp314-cp314-linux_x86_64.whl (from {INDEX})"]
    lines += ["Processing ./wheels/my_shapes-1.9-py3-none-any.whl"]
    assert told(lines, ("my_shapes", "1.9"))[1] == [
        "my-shapes 1.9 is used instead of 1.10, which has native code"
    ]
    assert told(lines, ("my_shapes", "1.10"))[1] == []


def test_no_downgrade_is_reported_if_a_newer_release_candidate_is_installed():
    lines = [f"{SKIPPED}{INDEX}/shapes-1.10-cp314-cp314-linux_x86_64.whl (from {INDEX})"]
    assert told(lines, ("shapes", "1.11rc1"))[1] == []


def test_warning_is_given_if_an_older_version_is_used_because_the_newest_needs_native_code():
    lines = [
        "  Downloading shapes-2.0-py3-none-any.whl (1 kB)",
        f"{SKIPPED}{INDEX}/shapes_core-2.0-cp314-cp314-linux_x86_64.whl (from {INDEX})",
        "  Downloading shapes-1.9-py3-none-any.whl (1 kB)",
    ]
    assert told(lines, ("shapes", "1.9"))[1] == [
        "shapes 1.9 is used instead of 2.0, which needs shapes-core, and that has native code"
    ]


def test_packages_that_offer_only_native_wheels_are_identified_from_the_pip_output():
    """A package does not count if only its old versions were native, even if a dependency is."""
    output = PipOutput([].append)
    output.read("  Downloading shapes-2.0-py3-none-any.whl (1 kB)")
    for name, version in (("shapes", "1.9"), ("shapes_core", "2.0"), ("maths", "3.0")):
        output.read(f"{SKIPPED}{INDEX}/{name}-{version}-cp314-cp314-linux_x86_64.whl (from {INDEX})")
    assert output.packages_with_skipped_native_wheels([]) == ["maths", "shapes-core"]
    assert output.packages_with_skipped_native_wheels([("maths", "3.0")]) == ["shapes-core"]


def test_skipped_prerelease_is_not_reported_as_a_downgrade():
    lines = [f"{SKIPPED}{INDEX}/shapes-2.0rc1-cp314-cp314-linux_x86_64.whl (from {INDEX})"]
    assert told(lines, ("shapes", "1.9"))[1] == []


def test_no_downgrade_is_reported_if_the_requirement_pins_an_old_version():
    lines = [
        "Collecting shapes==1.9",
        f"{SKIPPED}{INDEX}/shapes-2.0-cp314-cp314-linux_x86_64.whl (from {INDEX})",
    ]
    assert told(lines, ("shapes", "1.9"))[1] == []
