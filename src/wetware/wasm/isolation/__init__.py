"""Process isolation (`isolation="process"`): each guest runs in its own OS process, called a worker."""
