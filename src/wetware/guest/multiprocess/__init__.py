"""What `multiprocessing` needs in a guest, which has no `fork`, no local sockets and no shared memory."""
