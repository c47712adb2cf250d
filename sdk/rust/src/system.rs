//! The WASI calls on the connection to the host.
use std::{io, mem, time::Duration};

const HOST: wasip1::Fd = 3;

fn error(errno: wasip1::Errno) -> io::Error {
    io::Error::from_raw_os_error(errno.raw().into())
}

/// Make the connection non-blocking, and return whether it exists.
pub fn open() -> bool {
    // SAFETY: the call takes no pointer.
    unsafe { wasip1::fd_fdstat_set_flags(HOST, wasip1::FDFLAGS_NONBLOCK) }.is_ok()
}

pub fn read(buffer: &mut [u8]) -> io::Result<usize> {
    // SAFETY: the pointer and the length describe `buffer`.
    unsafe { wasip1::fd_read(HOST, &[wasip1::Iovec { buf: buffer.as_mut_ptr(), buf_len: buffer.len() }]) }.map_err(error)
}

pub fn write(buffer: &[u8]) -> io::Result<usize> {
    // SAFETY: the pointer and the length describe `buffer`.
    unsafe { wasip1::fd_write(HOST, &[wasip1::Ciovec { buf: buffer.as_ptr(), buf_len: buffer.len() }]) }.map_err(error)
}

/// Block until the connection is ready in a requested direction, or the timeout has passed.
pub fn wait(readable: bool, writable: bool, timeout: Option<Duration>) -> io::Result<()> {
    let mut wanted = Vec::with_capacity(3);
    let mut add = |kind: wasip1::Eventtype, u| {
        wanted.push(wasip1::Subscription { userdata: 0, u: wasip1::SubscriptionU { tag: kind.raw(), u } });
    };
    let host = wasip1::SubscriptionFdReadwrite { file_descriptor: HOST };
    if readable {
        add(wasip1::EVENTTYPE_FD_READ, wasip1::SubscriptionUU { fd_read: host });
    }
    if writable {
        add(wasip1::EVENTTYPE_FD_WRITE, wasip1::SubscriptionUU { fd_write: host });
    }
    if let Some(timeout) = timeout {
        let timeout = timeout.as_nanos().try_into().unwrap_or(u64::MAX);
        let clock = wasip1::SubscriptionClock { id: wasip1::CLOCKID_MONOTONIC, timeout, precision: 0, flags: 0 };
        add(wasip1::EVENTTYPE_CLOCK, wasip1::SubscriptionUU { clock });
    }
    let mut events = mem::MaybeUninit::<[wasip1::Event; 3]>::uninit();
    // SAFETY: `events` has space for one event per subscription.
    unsafe { wasip1::poll_oneoff(wanted.as_ptr(), events.as_mut_ptr().cast(), wanted.len()) }.map(drop).map_err(error)
}
