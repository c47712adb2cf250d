//! The capability store.
use capnp::capability::FromClientHook;

use crate::api::capstore_capnp::{cap_store, versioned_store};
use crate::Result;

/// A registry of named capabilities.
#[derive(Clone)]
pub struct Store {
    /// The generated client.
    pub api: versioned_store::Client,
}

impl Store {
    /// Store a capability, replacing any with the same name.
    pub async fn set(&self, name: &str, capability: impl FromClientHook) -> Result<()> {
        let mut request = self.api.clone().cast_to::<cap_store::Client>().set_request();
        request.get().set_id(name);
        request.get().init_cap().set_as_capability(capability.into_client_hook());
        request.send().promise.await.map(drop)
    }

    /// Return the named capability. Fails if the entry is missing or its provider is gone.
    pub async fn get<C: FromClientHook>(&self, name: &str) -> Result<C> {
        let mut request = self.api.clone().cast_to::<cap_store::Client>().get_request();
        request.get().set_id(name);
        request.send().promise.await?.get()?.get_cap().get_as_capability()
    }

    /// Set an entry only if it is missing or its provider is gone, and return whether it was set.
    pub async fn claim(&self, name: &str, capability: impl FromClientHook) -> Result<bool> {
        let mut request = self.api.compare_and_set_request();
        request.get().set_id(name);
        request.get().init_cap().set_as_capability(capability.into_client_hook());
        Ok(request.send().promise.await?.get()?.get_done())
    }

    /// Delete an entry, and return whether it existed.
    pub async fn delete(&self, name: &str) -> Result<bool> {
        let mut request = self.api.delete_request();
        request.get().set_id(name);
        Ok(request.send().promise.await?.get()?.get_deleted())
    }
}
