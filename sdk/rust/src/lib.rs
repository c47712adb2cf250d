//! Gives a wetware guest its session: the capabilities that it was granted.
//!
//! Start with [`run`]. Each wrapper has a field `api` with the generated client, for the methods that it omits.
#![warn(missing_docs)]

mod channel;
mod executor;
mod process;
mod runtime;
mod session;
mod store;
#[cfg_attr(not(target_os = "wasi"), path = "system_native.rs")]
mod system;

pub use capnp::{Error, ErrorKind, Result};
pub use capnp_rpc::new_client;
pub use channel::{Channel, Delivery};
pub use executor::{Command, Executor, Grant, Limits, Output};
pub use futures;
pub use process::Process;
pub use runtime::{sleep, spawn};
pub use session::{run, Session};
pub use store::Store;

/// The bindings of wetware's schemas.
#[allow(missing_docs, unused)]
pub mod api {
    include!(concat!(env!("OUT_DIR"), "/api.rs"));
}

/// Declare a module `NAME_capnp` for each schema of the project. Use it once, in the root of the crate.
#[macro_export]
macro_rules! schemas {
    () => {
        include!(concat!(env!("OUT_DIR"), "/schemas.rs"));
    };
}
