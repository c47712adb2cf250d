//! The connection to the host, and the capabilities that the login returns.
use std::future::Future;
use std::process::ExitCode;
use std::rc::Rc;

use capnp::capability::{FromClientHook, Response};
use capnp::message::{Builder, HeapAllocator, ReaderOptions};
use capnp::traits::Owned;
use capnp_rpc::{rpc_twoparty_capnp::Side, twoparty::VatNetwork, RpcSystem};
use futures::io::{BufReader, BufWriter};

use crate::api::channel_capnp::channels;
use crate::api::cluster_capnp::view;
use crate::api::core_capnp::{process_init, session, terminal};
use crate::runtime::{block_on, HostStream};
use crate::{spawn, system, Channel, Error, Executor, Grant, Process, Result, Store};

const BUFFER_BYTES: usize = 64 << 10;

/// Log in to the host, and run `main` with the session. If it fails, print the error and return the exit code 1.
#[must_use = "return the exit code from main"]
pub fn run<F: Future<Output = Result<()>>>(main: impl FnOnce(Session) -> F + 'static) -> ExitCode {
    match block_on(async { main(connect().await?).await }) {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            eprintln!("{problem}");
            ExitCode::FAILURE
        }
    }
}

async fn connect() -> Result<Session> {
    if !system::open() {
        let problem = "this program has no connection to a host: build it with `ww build`, and start it with `ww run`";
        let api = capnp_rpc::new_future_client(std::future::ready(Err(Error::failed(problem.into()))));
        return Ok(Session { api, login: Rc::new(Login::Unconnected(Builder::new_default())) });
    }
    // The traversal limit counts every read, so a long-lived message such as the session would exhaust it.
    let options = *ReaderOptions::new().traversal_limit_in_words(None);
    let reader = BufReader::with_capacity(BUFFER_BYTES, HostStream);
    let writer = BufWriter::with_capacity(BUFFER_BYTES, HostStream);
    let mut rpc = RpcSystem::new(Box::new(VatNetwork::new(reader, writer, Side::Client, options)), None);
    let terminal: terminal::Client = rpc.bootstrap(Side::Server);
    spawn(async {
        if let Err(problem) = rpc.await {
            eprintln!("the connection to the host has failed: {problem}");
        }
    });
    let login = Rc::new(Login::Connected(terminal.login_request().send().promise.await?));
    Ok(Session { api: terminal.cast_to(), login })
}

fn not_granted(name: &str) -> Error {
    Error::failed(format!("the capability '{name}' was not granted: grant it when you start this program"))
}

/// All capabilities of a guest. A method fails if the capability that it needs was not granted.
#[derive(Clone)]
pub struct Session {
    /// The host's bootstrap capability.
    pub api: process_init::Client,
    login: Rc<Login>,
}

enum Login {
    Connected(Response<terminal::login_results::Owned>),
    /// An empty message, which reads as a session without capabilities.
    Unconnected(Builder<HeapAllocator>),
}

impl Session {
    /// Return the underlying struct, which also describes the node.
    pub fn reader(&self) -> Result<session::Reader<'_>> {
        match &*self.login {
            Login::Connected(login) => login.get()?.get_session(),
            Login::Unconnected(empty) => empty.get_root_as_reader(),
        }
    }

    /// Return the executor.
    pub fn executor(&self) -> Result<Executor> {
        Ok(Executor { api: self.reader()?.get_exec().map_err(|_| not_granted("executor"))? })
    }

    /// Return the capability store.
    pub fn store(&self) -> Result<Store> {
        Ok(Store { api: self.reader()?.get_cap_store().map_err(|_| not_granted("capStore"))?.cast_to() })
    }

    /// Return the cluster view.
    pub fn view(&self) -> Result<view::Client> {
        self.reader()?.get_view().map_err(|_| not_granted("view"))
    }

    /// Return the names that [`capability`](Self::capability) accepts.
    pub fn names(&self) -> Result<Vec<String>> {
        self.reader()?.get_extra()?.iter().map(|extra| Ok(extra.get_name()?.to_string()?)).collect()
    }

    /// Return a named capability, as a generated client or a [`Channel`].
    pub fn capability<C: FromClientHook>(&self, name: &str) -> Result<C> {
        for extra in self.reader()?.get_extra()? {
            if extra.get_name()? == name {
                return extra.get_client().get_as_capability();
            }
        }
        Err(not_granted(name))
    }

    /// Return all capabilities of the session, to pass to a child.
    pub fn grant(&self) -> Result<Grant> {
        let extra = self.names()?.into_iter().map(|name| Ok((name.clone(), self.capability(&name)?)));
        let extra = extra.collect::<Result<_>>()?;
        Ok(Grant { executor: self.executor().ok(), store: self.store().ok(), view: self.view().ok(), extra })
    }

    /// Create a channel on the node that buffers `capacity` values. This needs the capability `channels`.
    pub async fn make_channel<T: Owned>(&self, capacity: u32) -> Result<Channel<T>> {
        let mut request = self.capability::<channels::Client>("channels")?.make_request();
        request.get().set_capacity(capacity);
        Ok(request.send().promise.await?.get()?.get_channel()?.cast_to())
    }

    /// Offer a capability to the holders of this process. It answers calls until [`run`] returns.
    pub async fn provide(&self, capability: impl FromClientHook) -> Result<()> {
        let mut request = self.api.provide_request();
        request.get().init_capability().set_as_capability(capability.into_client_hook());
        request.send().promise.await.map(drop)
    }

    /// Provide a capability, and answer calls until the process is killed.
    pub async fn serve(&self, capability: impl FromClientHook) -> Result<()> {
        self.provide(capability).await?;
        std::future::pending().await
    }

    /// Return this process.
    pub async fn process(&self) -> Result<Process> {
        Ok(Process { api: self.api.process_request().send().promise.await?.get()?.get_process()? })
    }
}
