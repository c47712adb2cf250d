"""Constants and plain types that every floor uses."""
