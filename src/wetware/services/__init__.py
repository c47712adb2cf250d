"""The services that a session can hold besides the executor. Each service has its own module or package."""
