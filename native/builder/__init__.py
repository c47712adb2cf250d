"""Cross-compiles Python packages and C libraries for the sandbox, from the recipes in `native/recipes/`."""
