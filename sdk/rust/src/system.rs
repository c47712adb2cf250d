//! The WASI calls on the connection to the host.
use std::{io, mem, time::Duration};

const HOST: wasi::Fd = 3;

fn error(errno: wasi::Errno) -> io::Error {
    io::Error::from_raw_os_error(errno.raw().into())
}

/// Make the connection non-blocking, and return whether it exists.
pub fn open() -> bool {
    // SAFETY: the call takes no pointer.
    unsafe { wasi::fd_fdstat_set_flags(HOST, wasi::FDFLAGS_NONBLOCK) }.is_ok()
}

pub fn read(buffer: &mut [u8]) -> io::Result<usize> {
    // SAFETY: the pointer and the length describe `buffer`.
    unsafe { wasi::fd_read(HOST, &[wasi::Iovec { buf: buffer.as_mut_ptr(), buf_len: buffer.len() }]) }.map_err(error)
}

pub fn write(buffer: &[u8]) -> io::Result<usize> {
    // SAFETY: the pointer and the length describe `buffer`.
    unsafe { wasi::fd_write(HOST, &[wasi::Ciovec { buf: buffer.as_ptr(), buf_len: buffer.len() }]) }.map_err(error)
}

/// Block until the connection is ready in a requested direction, or the timeout has passed.
pub fn wait(readable: bool, writable: bool, timeout: Option<Duration>) -> io::Result<()> {
    let mut wanted = Vec::with_capacity(3);
    let mut add = |kind: wasi::Eventtype, u| {
        wanted.push(wasi::Subscription { userdata: 0, u: wasi::SubscriptionU { tag: kind.raw(), u } });
    };
    let host = wasi::SubscriptionFdReadwrite { file_descriptor: HOST };
    if readable {
        add(wasi::EVENTTYPE_FD_READ, wasi::SubscriptionUU { fd_read: host });
    }
    if writable {
        add(wasi::EVENTTYPE_FD_WRITE, wasi::SubscriptionUU { fd_write: host });
    }
    if let Some(timeout) = timeout {
        let timeout = timeout.as_nanos().try_into().unwrap_or(u64::MAX);
        let clock = wasi::SubscriptionClock { id: wasi::CLOCKID_MONOTONIC, timeout, precision: 0, flags: 0 };
        add(wasi::EVENTTYPE_CLOCK, wasi::SubscriptionUU { clock });
    }
    let mut events = mem::MaybeUninit::<[wasi::Event; 3]>::uninit();
    // SAFETY: `events` has space for one event per subscription.
    unsafe { wasi::poll_oneoff(wanted.as_ptr(), events.as_mut_ptr().cast(), wanted.len()) }.map(drop).map_err(error)
}
