"""Programs that answer the requests that their node takes (`docs/serving.md`)."""
