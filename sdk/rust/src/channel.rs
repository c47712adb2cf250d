//! Channels, with acknowledgement after processing.
use capnp::capability::{FromClientHook, Response};
use capnp::private::capability::ClientHook;
use capnp::traits::{Owned, SetterInput};

use crate::api::channel_capnp::{chan, closer, recver, sender};
use crate::Result;

/// Delivers each value to one receiver. `T` is `capnp::text::Owned`, `capnp::data::Owned`, or the `Owned` of a
/// generated struct or interface. If the handle is restricted, the methods that it does not permit fail.
pub struct Channel<T: Owned> {
    /// The generated client.
    pub api: chan::Client<T>,
}

impl<T: Owned> FromClientHook for Channel<T> {
    fn new(hook: Box<dyn ClientHook>) -> Self {
        Self { api: FromClientHook::new(hook) }
    }

    fn into_client_hook(self) -> Box<dyn ClientHook> {
        self.api.into_client_hook()
    }

    fn as_client_hook(&self) -> &dyn ClientHook {
        self.api.as_client_hook()
    }
}

impl<T: Owned> Clone for Channel<T> {
    fn clone(&self) -> Self {
        Self { api: self.api.clone() }
    }
}

impl<T: Owned + Unpin + 'static> Channel<T> {
    /// Send a value, and return once it is in the buffer or a receiver has it.
    pub async fn send(&self, value: impl SetterInput<T>) -> Result<()> {
        let mut request = self.clone().cast_to::<sender::Client<T>>().send_request();
        request.get().set_value(value)?;
        request.send().promise.await.map(drop)
    }

    /// Send the struct that `fill` builds.
    pub async fn send_with(&self, fill: impl FnOnce(T::Builder<'_>)) -> Result<()> {
        let mut request = self.clone().cast_to::<sender::Client<T>>().send_request();
        fill(request.get().init_value());
        request.send().promise.await.map(drop)
    }

    /// Wait for the next value. Return `None` if the channel is closed and empty.
    pub async fn receive(&self) -> Result<Option<Delivery<T>>> {
        let promise = self.clone().cast_to::<recver::Client<T>>().take_request().send().promise;
        let taken = promise.await?;
        Ok(taken.get()?.get_open().then_some(Delivery { taken }))
    }

    /// Reject further sends. Buffered values can still be received.
    pub async fn close(&self) -> Result<()> {
        self.clone().cast_to::<closer::Client>().close_request().send().promise.await.map(drop)
    }
}

/// A received value. It returns to the channel if this is dropped, or the process ends, before `accept`.
#[must_use = "the value returns to the channel unless it is accepted"]
pub struct Delivery<T: Owned> {
    taken: Response<recver::take_results::Owned<T>>,
}

impl<T: Owned + 'static> Delivery<T> {
    /// Return the value.
    pub fn value(&self) -> Result<T::Reader<'_>> {
        self.taken.get()?.get_value()
    }

    /// Acknowledge the value, which removes it from the channel permanently.
    pub async fn accept(self) -> Result<()> {
        self.taken.get()?.get_delivery()?.accept_request().send().promise.await.map(drop)
    }

    /// Return the value to its position in the channel.
    pub async fn reject(self) -> Result<()> {
        self.taken.get()?.get_delivery()?.reject_request().send().promise.await.map(drop)
    }
}
