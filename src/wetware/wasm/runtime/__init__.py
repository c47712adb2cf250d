"""One running guest: its engine, program, fiber, memories and host calls."""
