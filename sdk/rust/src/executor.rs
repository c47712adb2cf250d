//! The executor, and the description of a process to spawn.
use std::collections::BTreeMap;
use std::time::Duration;

use capnp::capability::{Client, FromClientHook};

use crate::api::cluster_capnp::view;
pub use crate::api::core_capnp::spawn_request::Output;
use crate::api::core_capnp::{executor, limits, session, spawn_request};
use crate::{Process, Result, Store};

/// Runs processes. Its holder can see its own process and that process's descendants.
#[derive(Clone)]
pub struct Executor {
    /// The generated client.
    pub api: executor::Client,
}

impl Executor {
    /// Start a process, which receives only what the command lists.
    pub async fn spawn(&self, command: Command<'_>) -> Result<Process> {
        let mut request = self.api.spawn_request();
        command.fill(request.get().init_request());
        Ok(Process { api: request.send().promise.await?.get()?.get_process()? })
    }

    /// Store a program in the bytecode cache, and return its CID.
    pub async fn put(&self, bytecode: &[u8]) -> Result<Vec<u8>> {
        let cache = self.api.bytecode_cache_request().send().promise.await?.get()?.get_cache()?;
        let mut request = cache.put_request();
        request.get().set_bytecode(bytecode);
        Ok(request.send().promise.await?.get()?.get_cid()?.to_vec())
    }

    /// Return the pids of the visible live processes, in ascending order.
    pub async fn pids(&self) -> Result<Vec<u32>> {
        Ok(self.api.ps_request().send().promise.await?.get()?.get_procs()?.iter().map(|info| info.get_pid()).collect())
    }

    /// Return a visible live process.
    pub async fn find(&self, pid: u32) -> Result<Process> {
        let mut request = self.api.find_request();
        request.get().set_pid(pid);
        Ok(Process { api: request.send().promise.await?.get()?.get_process()? })
    }
}

/// The capabilities that a child receives.
#[derive(Clone, Default)]
pub struct Grant {
    /// The executor.
    pub executor: Option<Executor>,
    /// The capability store.
    pub store: Option<Store>,
    /// The cluster view.
    pub view: Option<view::Client>,
    /// Further capabilities, by name.
    pub extra: BTreeMap<String, Client>,
}

impl Grant {
    /// Add a named capability.
    pub fn with(mut self, name: &str, capability: impl FromClientHook) -> Self {
        self.extra.insert(name.into(), capability.cast_to());
        self
    }

    fn fill(self, mut session: session::Builder<'_>) {
        if let Some(executor) = self.executor {
            session.set_exec(executor.api);
        }
        if let Some(store) = self.store {
            session.set_cap_store(store.api.cast_to());
        }
        if let Some(view) = self.view {
            session.set_view(view);
        }
        let mut list = session.init_extra(self.extra.len() as u32);
        for (index, (name, client)) in (0..).zip(self.extra) {
            let mut extra = list.reborrow().get(index);
            extra.set_name(name);
            extra.init_client().set_as_capability(client.hook);
        }
    }
}

/// The resource limits of a process. Zero selects the default, and no limit can exceed the caller's own.
#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    /// Memory in bytes.
    pub memory: u64,
    /// Wall-clock time.
    pub deadline: Duration,
    /// CPU time.
    pub cpu: Duration,
    /// Output in bytes.
    pub output: u64,
    /// Live children.
    pub children: u32,
    /// Open descriptors.
    pub descriptors: u32,
    /// Processes, including all descendants.
    pub total_processes: u32,
    /// Memory in bytes, including all descendants.
    pub total_memory: u64,
    /// CPU time, including all descendants.
    pub total_cpu: Duration,
}

impl Limits {
    fn fill(self, mut limits: limits::Builder<'_>) {
        limits.set_memory(self.memory);
        limits.set_deadline(self.deadline.as_secs_f64());
        limits.set_cpu(self.cpu.as_secs_f64());
        limits.set_output(self.output);
        limits.set_children(self.children);
        limits.set_descriptors(self.descriptors);
        limits.set_total_processes(self.total_processes);
        limits.set_total_memory(self.total_memory);
        limits.set_total_cpu(self.total_cpu.as_secs_f64());
    }
}

/// A program to spawn, and everything that it receives.
#[derive(Clone)]
#[must_use = "pass the command to Executor::spawn"]
pub struct Command<'a> {
    program: Program<'a>,
    options: Options<'a>,
}

#[derive(Clone)]
enum Program<'a> {
    Bytecode(&'a [u8]),
    Cid(&'a [u8]),
}

#[derive(Clone, Default)]
struct Options<'a> {
    name: String,
    args: Vec<String>,
    env: BTreeMap<String, String>,
    grant: Grant,
    limits: Limits,
    stdin: Option<(spawn_request::Input, &'a [u8])>,
    stdout: Option<Output>,
    stderr: Option<Output>,
    link: bool,
}

impl<'a> Command<'a> {
    /// Describe a process that runs this program.
    pub fn new(bytecode: &'a [u8]) -> Self {
        Self { program: Program::Bytecode(bytecode), options: Options::default() }
    }

    /// Describe a process that runs a program from the bytecode cache.
    pub fn cached(cid: &'a [u8]) -> Self {
        Self { program: Program::Cid(cid), options: Options::default() }
    }

    /// Set the program's name, which defaults to its CID.
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.options.name = name.into();
        self
    }

    /// Add an argument.
    pub fn arg(mut self, argument: impl Into<String>) -> Self {
        self.options.args.push(argument.into());
        self
    }

    /// Set an environment variable.
    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.options.env.insert(name.into(), value.into());
        self
    }

    /// Set the capabilities. By default, the process has none.
    pub fn grant(mut self, grant: Grant) -> Self {
        self.options.grant = grant;
        self
    }

    /// Set the resource limits.
    pub fn limits(mut self, limits: Limits) -> Self {
        self.options.limits = limits;
        self
    }

    /// Set the whole input.
    pub fn stdin(mut self, content: &'a [u8]) -> Self {
        self.options.stdin = Some((spawn_request::Input::Content, content));
        self
    }

    /// Take the input from [`Process::write_stdin`].
    pub fn stdin_pipe(mut self) -> Self {
        self.options.stdin = Some((spawn_request::Input::Pipe, &[]));
        self
    }

    /// Choose where stdout goes. By default, the node retains its end for `ww logs`.
    pub fn stdout(mut self, output: Output) -> Self {
        self.options.stdout = Some(output);
        self
    }

    /// Choose where stderr goes. The default is as for stdout.
    pub fn stderr(mut self, output: Output) -> Self {
        self.options.stderr = Some(output);
        self
    }

    /// Link the process to the caller before it starts.
    pub fn link(mut self) -> Self {
        self.options.link = true;
        self
    }

    fn fill(self, mut request: spawn_request::Builder<'_>) {
        let Self { program, options } = self;
        match program {
            Program::Bytecode(bytecode) => request.reborrow().init_program().set_bytecode(bytecode),
            Program::Cid(cid) => request.reborrow().init_program().set_cid(cid),
        }
        request.set_name(options.name);
        let mut args = request.reborrow().init_args(options.args.len() as u32);
        for (index, argument) in (0..).zip(options.args) {
            args.set(index, argument);
        }
        let mut env = request.reborrow().init_env(options.env.len() as u32);
        for (index, (name, value)) in (0..).zip(options.env) {
            let mut variable = env.reborrow().get(index);
            variable.set_name(name);
            variable.set_value(value);
        }
        if let Some((input, content)) = options.stdin {
            request.set_stdin(input);
            request.set_stdin_content(content);
        }
        request.set_stdout(options.stdout.unwrap_or(Output::Null));
        request.set_stderr(options.stderr.unwrap_or(Output::Null));
        request.set_retain_stdout(options.stdout.is_none());
        request.set_retain_stderr(options.stderr.is_none());
        request.set_link(options.link);
        options.limits.fill(request.reborrow().init_limits());
        options.grant.fill(request.init_session());
    }
}
