"""Administration of accounts: their usage across all features, and purging them."""
