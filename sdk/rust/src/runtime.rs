//! A single-threaded event loop. If no task can run, the process blocks in the host and uses no CPU time.
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::{poll_fn, Future};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::thread::LocalKey;
use std::time::{Duration, Instant};

use futures::executor::{LocalPool, LocalSpawner};
use futures::task::LocalSpawnExt;
use futures::{AsyncRead, AsyncWrite, FutureExt};

use crate::{system, Error, Result};

thread_local! {
    static SPAWNER: RefCell<Option<LocalSpawner>> = const { RefCell::new(None) };
    static READER: Cell<Option<Waker>> = const { Cell::new(None) };
    static WRITER: Cell<Option<Waker>> = const { Cell::new(None) };
    static TIMERS: RefCell<BTreeMap<(Instant, u64), Waker>> = const { RefCell::new(BTreeMap::new()) };
    static NEXT_TIMER: Cell<u64> = const { Cell::new(0) };
}

/// Run `main` and its tasks until `main` has finished and all queued messages are written.
pub fn block_on<T: 'static>(main: impl Future<Output = Result<T>> + 'static) -> Result<T> {
    let mut pool = LocalPool::new();
    if SPAWNER.with_borrow(Option::is_some) {
        return Err(Error::failed("ww::run was called twice: call it once, and clone its session".into()));
    }
    SPAWNER.set(Some(pool.spawner()));
    let (main, mut result) = main.remote_handle();
    spawn(main);
    loop {
        pool.run_until_stalled();
        let (reader, writer) = (READER.take(), WRITER.take());
        if writer.is_none() {
            if let Some(result) = (&mut result).now_or_never() {
                return result;
            }
        }
        let deadline = TIMERS.with_borrow(|timers| timers.keys().next().map(|key| key.0));
        if reader.is_none() && writer.is_none() && deadline.is_none() {
            return Err(Error::disconnected("all tasks are waiting, but there is no connection to a host".into()));
        }
        let timeout = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        system::wait(reader.is_some(), writer.is_some(), timeout)?;
        reader.into_iter().chain(writer).for_each(Waker::wake);
        if deadline.is_some() {
            let later = TIMERS.with_borrow_mut(|timers| timers.split_off(&(Instant::now(), u64::MAX)));
            TIMERS.replace(later).into_values().for_each(Waker::wake);
        }
    }
}

/// Run a task in the background, at most until [`run`](crate::run) returns. Panics outside `run`.
pub fn spawn(task: impl Future<Output = ()> + 'static) {
    let spawned = SPAWNER.with_borrow(|spawner| spawner.as_ref()?.spawn_local(task).ok());
    spawned.expect("ww::spawn must be called inside ww::run");
}

/// Wait without blocking other tasks and incoming calls.
pub async fn sleep(duration: Duration) {
    struct Timer((Instant, u64));
    impl Drop for Timer {
        fn drop(&mut self) {
            TIMERS.with_borrow_mut(|timers| timers.remove(&self.0));
        }
    }

    assert!(SPAWNER.with_borrow(Option::is_some), "ww::sleep must be called inside ww::run");
    let Some(deadline) = Instant::now().checked_add(duration) else { return std::future::pending().await };
    let timer = Timer((deadline, NEXT_TIMER.replace(NEXT_TIMER.get() + 1)));
    let mut started = false;
    // Only the loop expires a timer, so that even the shortest sleep lets incoming calls run.
    poll_fn(|context| {
        let pending = TIMERS.with_borrow_mut(|timers| timers.insert(timer.0, context.waker().clone())).is_some();
        if std::mem::replace(&mut started, true) && !pending {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    })
    .await;
}

/// The byte stream to the host.
pub struct HostStream;

fn ready_or_wait(
    result: io::Result<usize>,
    waiter: &'static LocalKey<Cell<Option<Waker>>>,
    context: &Context<'_>,
) -> Poll<io::Result<usize>> {
    match result {
        Err(problem) if problem.kind() == io::ErrorKind::WouldBlock => {
            waiter.set(Some(context.waker().clone()));
            Poll::Pending
        }
        result => Poll::Ready(result),
    }
}

impl AsyncRead for HostStream {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        ready_or_wait(system::read(buffer), &READER, context)
    }
}

impl AsyncWrite for HostStream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &[u8]) -> Poll<io::Result<usize>> {
        ready_or_wait(system::write(buffer), &WRITER, context)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
