"""matplotlib, pillow and seaborn in the sandbox: displayed figures, exact pixels, and damaged files."""

import base64
import struct
from pathlib import Path

import native_python
import pytest
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Limits
from wetware.agents.async_session import AsyncSession
from wetware.agents.tools import Tools
from wetware.mcp import server as mcp_server
from wetware.wasm.python import data_package

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.timeout(3600),
    pytest.mark.skipif(
        "matplotlib" not in data_package.wheels(),
        reason="matplotlib is not installed: python3 make.py data plots",
    ),
    OTHER_MODE_NIGHTLY,
]

PYPLOT = {"packages": ["matplotlib"], "imports": ["matplotlib.pyplot"]}
LIMITS = Limits(memory="1GiB", deadline="30m")
NATIVE_PACKAGES = ("matplotlib==3.11.2", "pillow==13.0.0", "numpy==2.4.6")
PICTURES = (Path(__file__).parent / "plot_gallery.py.txt").read_text(encoding="utf-8")


async def run(node, source, **options):
    result = await node.run(f"import matplotlib.pyplot as plt\n{source}", limits=LIMITS, **PYPLOT | options)
    assert (result.ok, result.stderr) == (True, ""), result.reason
    return result


def sizes(result):
    """Return the width and height of each displayed PNG image."""
    return [struct.unpack(">II", forms["image/png"][16:24]) for forms in result.display]


@pytest.mark.parametrize(
    ("source", "images"),
    [
        ("plt.plot([1, 2]); plt.show()", 1),
        ("plt.plot([1, 2]); plt.show(); plt.show()", 1),
        ("plt.plot([1]); plt.figure(); plt.plot([2]); plt.show()", 2),
        ("figure, axes = plt.subplots(); figure", 1),
        ("figure, axes = plt.subplots(); axes", 1),
        ("figure, axes = plt.subplots(); figure.show(); plt.show()", 1),
        ("plt.switch_backend('svg'); plt.plot([1, 2]); plt.show()", 1),
        ("plt.figure(); plt.show()", 0),
        ("plt.plot([1, 2]);", 0),
        ("from PIL import Image; Image.new('RGB', (9, 9)).show()", 1),
    ],
)
async def test_figures_are_displayed(node, source, images):
    assert len(sizes(await run(node, source))) == images


async def test_plot_after_show_starts_a_new_figure(node):
    second = "plt.bar([1], [2]); plt.show()"
    both, alone = await run(node, f"plt.plot([1, 2]); plt.show(); {second}"), await run(node, second)
    assert both.display[1:] == alone.display


async def test_shown_figure_can_still_be_saved_and_inspected(node):
    source = "plt.plot([1, 2]); plt.savefig('a.png'); plt.show(); plt.savefig('b.png'); len(plt.gca().lines)"
    result = await run(node, source)
    assert (result.value, result.files["b.png"]) == (1, result.files["a.png"])


@pytest.mark.parametrize("options", [{}, {"imports": []}])
async def test_saving_a_figure_in_a_subdirectory_returns_that_file_and_no_other(node, options):
    source = "import os; os.mkdir('out'); os.chdir('out'); plt.title('$x^2$'); plt.savefig('a.png')"
    assert list((await run(node, source, **options)).files) == ["out/a.png"]


@pytest.mark.parametrize("options", [{"imports": []}, {}, {"isolation": "process"}])
async def test_settings_are_read_at_the_first_import(node, options):
    source = """import os, subprocess, sys
os.environ.update(MPLBACKEND="svg", MPLCONFIGDIR="/own")
look = '''from matplotlib.pyplot import get_backend, rcParams, style
style.use("own")
print(get_backend(), rcParams["lines.linewidth"], rcParams["font.size"])'''
exec(look)
print(subprocess.check_output([sys.executable, "-c", look], text=True), end="")
rcParams["lines.linewidth"] = 3
import matplotlib.pyplot
rcParams["lines.linewidth"]"""
    files = {"matplotlibrc": "lines.linewidth: 7\nbackend: pdf", "own/stylelib/own.mplstyle": "font.size: 5"}
    result = await node.run(source, files=files, limits=LIMITS, **PYPLOT | options)
    assert (result.stdout, result.stderr, result.value) == ("svg 7.0 5.0\n" * 2, "", 3)


@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_command_uses_the_image_and_finds_the_fonts_in_its_own_home(node, isolation):
    source = """import sys
from matplotlib.font_manager import X11FontDirectories
print(sys.modules["wetware.guest.runner.preload"]._imported, *X11FontDirectories[-2:])"""
    await node.prepare(isolation=isolation, **PYPLOT)
    async with node.interpreter(limits=LIMITS, isolation=isolation, **PYPLOT) as python:
        result = await python.commands.run(["python", "-c", source])
    assert result.stdout == "['matplotlib.pyplot'] /tmp/.local/share/fonts /tmp/.fonts\n"


async def test_mcp_server_returns_a_figure_as_a_png_image(node):
    mcp = pytest.importorskip("mcp")
    await node.prepare(**PYPLOT)
    async with mcp.Client(mcp_server.server(node, **PYPLOT)) as client:
        source = "import matplotlib.pyplot as plt; plt.plot([1, 2]); plt.show()"
        _, image = (await client.call_tool("run_python", {"source": source})).content
    assert (image.mime_type, base64.b64decode(image.data)[:4]) == ("image/png", b"\x89PNG")


async def test_pandas_and_seaborn_plots_are_displayed(node):
    source = """import pandas, seaborn
table = pandas.DataFrame({"x": [1, 2, 3, 4], "y": [1, 4, 9, 7], "kind": list("aabb")})
table.plot(x="x", y="y"); plt.show()
seaborn.heatmap(table[["x", "y"]].corr(), annot=True); plt.show()
seaborn.histplot(table, x="y", kde=True); plt.show()
seaborn.relplot(table, x="x", y="y", col="kind")"""
    result = await run(node, source, packages=["seaborn"], imports=["seaborn"])
    assert [width > 1.6 * height for width, height in sizes(result)] == [False, False, False, True]


async def test_pictures_have_the_same_pixels_as_on_the_host(node):
    inside = (await run(node, f"{PICTURES}\nfound")).value
    assert inside == native_python.run(PICTURES, {}, NATIVE_PACKAGES)


DAMAGE = """
import io, random, warnings
from PIL import Image, ImageDraw, ImageFont
from matplotlib import font_manager, ft2font
warnings.simplefilter("ignore")
Image.MAX_IMAGE_PIXELS = 1 << 20
chance, errors = random.Random(1), {}

def try_damaged(name, content, use):
    use(content)
    errors[name] = 0
    for attempt in range(60):
        damaged = bytearray(content[: chance.randrange(len(content))] if attempt % 3 == 0 else content)
        for _ in range(chance.choice([1, 5, 40]) if damaged else 0):
            within = min(len(damaged), chance.choice([300, 1 << 20]))
            damaged[chance.randrange(within)] = chance.randrange(256)
        try:
            use(bytes(damaged))
        except Exception:
            errors[name] += 1

def draw_with_matplotlib(content):
    font = ft2font.FT2Font(io.BytesIO(content))
    font.set_size(12, 72)
    font.set_text("Quiz 123")
    font.draw_glyphs_to_bitmap()

def draw_with_pillow(content):
    font = ImageFont.truetype(io.BytesIO(content), 20)
    ImageDraw.Draw(Image.new("L", (99, 30))).text((0, 0), "Quiz 123", font=font)

picture = Image.effect_mandelbrot((48, 48), (-2, -1, 1, 1), 50).convert("RGB")
for form in ("png", "jpeg", "gif", "bmp", "tiff", "webp", "tga", "pcx", "ico"):
    picture.save(file := io.BytesIO(), form)
    try_damaged(form, file.getvalue(), lambda content: Image.open(io.BytesIO(content)).load())
font = open(font_manager.findfont("cmr10"), "rb").read()
try_damaged("font in matplotlib", font, draw_with_matplotlib)
try_damaged("font in pillow", font, draw_with_pillow)
errors
"""


async def test_damaged_images_and_fonts_raise_exceptions(node):
    errors = (await run(node, DAMAGE)).value
    assert len(errors) == 11
    assert all(errors.values()), errors


@pytest.mark.parametrize(
    ("source", "error"),
    [
        ("import matplotlib.tri; matplotlib.tri.Triangulation([0, 1, 2], [0, 1, 2])", "RuntimeError"),
        ("plt.figure(figsize=(200, 200)).savefig('large.png')", "MemoryError"),
        ("open('a.ttf', 'w').close(); plt.matplotlib.font_manager.get_font('a.ttf')", "RuntimeError"),
    ],
)
async def test_native_errors_become_python_exceptions(node, source, error):
    result = await run(node, f"try: {source}\nexcept Exception as error: print(type(error).__name__)")
    assert result.stdout == f"{error}\n"


FONT_WITH_ONE_KANJI = """
from fontTools.ttLib import TTFont
font = TTFont(plt.matplotlib.font_manager.findfont("cmr10"))
for table in font["cmap"].tables:
    if table.isUnicode():
        table.cmap[ord("売")] = "A"
font.save("given.ttf")
open("damaged.ttf", "w").close()
"""


async def test_missing_character_gets_one_hint_until_a_font_is_given(node):
    draw = "import matplotlib.pyplot as plt\nplt.rc('font', family='SimHei'); plt.title('売'); plt.show()"
    async with node.interpreter(limits=LIMITS, **PYPLOT) as python:
        boxes = await python.run(draw, timeout="10m")
        assert (await python.run(FONT_WITH_ONE_KANJI, timeout="10m")).ok
        drawn = await python.run(draw, timeout="10m")
    assert boxes.stderr.count("hint: no font has '売'") == boxes.stderr.count("'SimHei' not found") == 1
    assert drawn.stderr == ""
    assert drawn.display != boxes.display


async def test_pillow_finds_dejavu_by_name_and_explains_other_names(node):
    source = """
from PIL import ImageFont
for name in ("DejaVuSans", "/usr/share/fonts/truetype/dejavu/DejaVuSans-Bold.ttf", "arial.ttf"):
    print(*ImageFont.truetype(name, size=20).getname())
"""
    result = await node.run(source, limits=LIMITS, **PYPLOT)
    assert result.stdout == "DejaVu Sans Book\nDejaVu Sans Bold\n"
    assert "load_default(size)" in result.stderr


async def test_figures_and_arrays_reach_a_tool_and_return(node):
    tools = Tools()
    source, values = tools.define({"echo": lambda value: value})
    pytest.importorskip("PIL")
    source += "import numpy\nplt.plot([1])\necho(plt.gcf()).mode, echo(numpy.arange(2))"
    result = await run(node, source, values=values, capabilities=tools.capabilities)
    assert result.value == ("RGBA", [0, 1])


async def test_each_step_of_an_agent_returns_only_its_own_figures(node):
    async with AsyncSession(node, limits=LIMITS, **PYPLOT) as session:

        async def step(source):
            return (await session.run(f"import matplotlib.pyplot as plt\n{source}")).result

        alone = (await step("plt.bar([1], [2]); plt.show()")).display
        assert len(alone) == 1
        for ending, images in {"plt.gca()": 1, "pass": 1, "plt.savefig('a.png')": 0, "1 / 0": 0}.items():
            for second in ("plt.bar([1], [2]); plt.show()", "plt.gca().bar([1], [2])"):
                assert len((await step(f"plt.plot([5, 9]); {ending}")).display) == images
                assert (await step(second)).display == alone
        before = await step("plt.plot([1, 2]); plt.savefig('b.png')")
        after = await step("plt.savefig('c.png'); plt.show()")
        assert (after.files["c.png"], after.display) == (before.files["b.png"], ())
