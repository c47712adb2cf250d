//! Replaces `system.rs` outside WASI, so that `cargo test` can run a guest's unit tests. There is no host.
use std::{io, thread, time::Duration};

pub fn open() -> bool {
    false
}

pub fn read(_buffer: &mut [u8]) -> io::Result<usize> {
    Err(io::ErrorKind::NotConnected.into())
}

pub fn write(_buffer: &[u8]) -> io::Result<usize> {
    Err(io::ErrorKind::NotConnected.into())
}

pub fn wait(_readable: bool, _writable: bool, timeout: Option<Duration>) -> io::Result<()> {
    thread::sleep(timeout.ok_or(io::ErrorKind::NotConnected)?);
    Ok(())
}
