"""Python programs: their bundles and wheels, and the component that all Python programs run in."""
