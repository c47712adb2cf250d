"""Displays matplotlib, seaborn and pillow images as a notebook does.

Invariants:

1. `plt.show()` displays each open figure once, and the next plot starts a new figure.
2. Until then a shown figure stays current. Scripts written for servers, where `plt.show()` does nothing,
   often call `plt.savefig()` or `plt.gca()` after it, and would otherwise silently get an empty figure.
3. In an agent's session, no step draws on an earlier step's figure unless it refers to it (`finish_step`).
"""

from __future__ import annotations

import functools
import io
import sys
import weakref
from typing import TYPE_CHECKING, Any, Final

from wetware.guest import display
from wetware.guest.runner import fonts

if TYPE_CHECKING:
    from types import FrameType, ModuleType

__all__ = ["MODULE_PATCHES", "finish_step"]

_NON_DRAWING_FUNCTIONS: Final = frozenset({"gca", "savefig"})
"""The functions of pyplot that use the current figure, but do not start a plot."""

_shown: Final[weakref.WeakSet[Any]] = weakref.WeakSet()
_rendered: Final[weakref.WeakSet[object]] = weakref.WeakSet()
"""The figures that this step has saved or displayed."""
_of_earlier_steps: Final[weakref.WeakSet[object]] = weakref.WeakSet()


def finish_step(*, succeeded: bool) -> None:
    """Display the figures that a step has only drawn, and treat all open figures as shown."""
    helpers = sys.modules.get("matplotlib._pylab_helpers")
    figures = [each.canvas.figure for each in helpers.Gcf.get_all_fig_managers()] if helpers else []
    _shown.update(each for each in figures if each in _rendered)
    try:
        if succeeded and figures:
            _show_open_figures()
    finally:  # rendering can be interrupted
        _shown.update(figures)
        _of_earlier_steps.update(figures)
        _rendered.clear()


def _show_open_figures() -> None:
    managers = sys.modules["matplotlib._pylab_helpers"].Gcf.get_all_fig_managers()
    for manager in sorted(managers, key=lambda each: each.num):
        each = manager.canvas.figure
        if each not in _shown and len(each.get_children()) > 1:  # the first child is the background
            _show(each)


def _render_png(figure: Any) -> bytes:
    """Render a figure, including legends and labels that extend beyond its edges."""
    with io.BytesIO() as file:
        figure.savefig(file, format="png", dpi="figure", bbox_inches="tight")
        return file.getvalue()


def _show(figure: Any, *_arguments: object, **_options: object) -> None:
    display.show(figure)
    _shown.add(figure)


def _starts_a_plot(frame: FrameType | None, pyplot: ModuleType) -> bool:
    """Return whether a caller of `gcf` is a plotting library, rather than the user's own code."""
    while frame and frame.f_globals is vars(pyplot) and frame.f_code.co_name in _NON_DRAWING_FUNCTIONS:
        if _of_earlier_steps and frame.f_code.co_name == "gca":  # as in `table.plot(ax=plt.gca())`
            return True
        frame = frame.f_back
    return bool(frame and frame.f_globals.get("__package__"))


def _patch_pyplot(module: ModuleType) -> None:
    pyplot: Any = module
    current_figure, new_figure = pyplot.gcf, pyplot.figure

    def close_shown() -> None:
        for each in list(_shown):
            pyplot.close(each)
        _shown.clear()
        _of_earlier_steps.clear()

    @functools.wraps(pyplot.show)
    def show(*_arguments: object, **_options: object) -> None:
        _show_open_figures()

    @functools.wraps(current_figure)
    def gcf() -> Any:
        if _shown and _starts_a_plot(sys._getframe(1), module):  # noqa: SLF001 - there is no public way
            close_shown()
        return current_figure()

    @functools.wraps(new_figure)
    def figure(num: Any = None, *arguments: Any, **options: Any) -> Any:
        if hasattr(num, "savefig"):  # an existing figure is made current again
            _shown.discard(num)
        close_shown()
        return new_figure(num, *arguments, **options)

    vars(module).update(show=show, gcf=gcf, figure=figure)


def _patch_matplotlib_figure(module: ModuleType) -> None:
    module.Figure._repr_png_ = _render_png
    module.Figure.show = _show
    # Every `savefig` calls this. A wrapper around `savefig` itself would be named in matplotlib's warnings.
    name = "_switch_canvas_and_return_print_method"
    original = getattr(module.FigureCanvasBase, name)

    def record_rendering(canvas: object, *arguments: object, **options: object) -> object:
        _rendered.add(vars(canvas)["figure"])
        return original(canvas, *arguments, **options)

    setattr(module.FigureCanvasBase, name, record_rendering)


def _patch_matplotlib_axes(module: ModuleType) -> None:
    """Make an `Axes` object display as its figure, because pandas and seaborn return plots as `Axes`."""
    module.Axes._repr_png_ = lambda axes: _render_png(axes.get_figure(root=True))


def _patch_seaborn(module: ModuleType) -> None:
    for grid in (module.Grid, module.JointGrid):
        grid._repr_png_ = lambda self: _render_png(self.figure)


def _patch_pillow(module: ModuleType) -> None:
    """Replace pillow's `Image.show`, because the original starts an image viewer."""
    module.Image.show = display.show


MODULE_PATCHES: Final = {
    **fonts.MODULE_PATCHES,
    "matplotlib.axes._axes": _patch_matplotlib_axes,
    "matplotlib.figure": _patch_matplotlib_figure,
    "matplotlib.pyplot": _patch_pyplot,
    "PIL.Image": _patch_pillow,
    "seaborn.axisgrid": _patch_seaborn,
}
"""The patch for each module, by name."""
