//! Handles to processes.
use capnp::capability::FromClientHook;

use crate::api::process_capnp::process;
use crate::Result;

const CHUNK_BYTES: u32 = 64 << 10;

/// A running or ended process.
#[derive(Clone)]
pub struct Process {
    /// The generated client.
    pub api: process::Client,
}

impl Process {
    /// Wait for the process to end, and return its exit code. `process.capnp` lists the codes for other reasons.
    pub async fn wait(&self) -> Result<u32> {
        Ok(self.api.wait_request().send().promise.await?.get()?.get_exit_code())
    }

    /// Wait for the process to end, and return the reason as text.
    pub async fn monitor(&self) -> Result<String> {
        Ok(self.api.monitor_request().send().promise.await?.get()?.get_event()?.to_string()?)
    }

    /// Kill the process and its descendants.
    pub async fn kill(&self) -> Result<()> {
        self.api.kill_request().send().promise.await.map(drop)
    }

    /// Pause the process.
    pub async fn pause(&self) -> Result<()> {
        self.api.pause_request().send().promise.await.map(drop)
    }

    /// Resume the process.
    pub async fn resume(&self) -> Result<()> {
        self.api.resume_request().send().promise.await.map(drop)
    }

    /// Link two processes, so that when one ends, so does the other.
    pub async fn link(&self, other: &Process) -> Result<()> {
        let mut request = self.api.link_request();
        request.get().set_other(other.api.clone());
        request.send().promise.await.map(drop)
    }

    /// Undo `link`.
    pub async fn unlink(&self, other: &Process) -> Result<()> {
        let mut request = self.api.unlink_request();
        request.get().set_other(other.api.clone());
        request.send().promise.await.map(drop)
    }

    /// Return the pid of the process on its node.
    pub async fn pid(&self) -> Result<u32> {
        Ok(self.api.info_request().send().promise.await?.get()?.get_info()?.get_pid())
    }

    /// Return the CID of the program, for [`Command::cached`](crate::Command::cached).
    pub async fn cid(&self) -> Result<Vec<u8>> {
        Ok(self.api.info_request().send().promise.await?.get()?.get_info()?.get_cid()?.to_vec())
    }

    /// Wait for the capability that the process provides.
    pub async fn capability<C: FromClientHook>(&self) -> Result<C> {
        self.api.bootstrap_request().send().promise.await?.get()?.get_capability().get_as_capability()
    }

    /// Write to the input of a process that was spawned with `stdin_pipe`. A later call may report the failure.
    pub async fn write_stdin(&self, content: &[u8]) -> Result<()> {
        for chunk in content.chunks(CHUNK_BYTES as usize) {
            let mut request = self.api.write_stdin_request();
            request.get().set_content(chunk);
            request.send().await?;
        }
        Ok(())
    }

    /// End the input.
    pub async fn close_stdin(&self) -> Result<()> {
        self.api.close_stdin_request().send().promise.await.map(drop)
    }

    /// Read the next chunk of captured or piped output. It is empty at the end of the stream.
    pub async fn read_stdout(&self) -> Result<Vec<u8>> {
        let mut request = self.api.read_stdout_request();
        request.get().set_limit(CHUNK_BYTES);
        Ok(request.send().promise.await?.get()?.get_content()?.to_vec())
    }

    /// Read from stderr, as `read_stdout` does from stdout.
    pub async fn read_stderr(&self) -> Result<Vec<u8>> {
        let mut request = self.api.read_stderr_request();
        request.get().set_limit(CHUNK_BYTES);
        Ok(request.send().promise.await?.get()?.get_content()?.to_vec())
    }
}
