"""The plug-in for componentize-py, which generates the imported modules."""

from componentize_py_types import Err
from wit_world.imports import prices


class Cart:
    def total(self, lines, discount):
        total = 0.0
        for line in lines:
            if (price := prices.price(line.product)) is None:
                raise Err(f"no {line.product}")
            total += price * line.unit_count
        return total * (100 - getattr(discount, "value", 0)) / 100

    def reverse(self, data):
        return data[::-1]
