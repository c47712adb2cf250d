//! Uses each part of the SDK. The first argument selects the part; without one, it provides a Worker.
use std::{env, io, process::ExitCode, rc::Rc, time::Duration};

use item_capnp::item;
use work_capnp::worker;
use ww::futures::future::select;
use ww::{Channel, Command, Grant, Limits, Output, Result, Session};

ww::schemas!();

struct Worker;

impl worker::Server for Worker {
    async fn double(self: Rc<Self>, params: worker::DoubleParams, mut results: worker::DoubleResults) -> Result<()> {
        results.get().set_number(2 * params.get()?.get_item()?.get_number());
        Ok(())
    }

    async fn echo(self: Rc<Self>, params: worker::EchoParams, mut results: worker::EchoResults) -> Result<()> {
        select(Box::pin(ww::sleep(Duration::from_secs(3600))), Box::pin(ww::sleep(Duration::from_millis(1)))).await;
        results.get().set_content(params.get()?.get_content()?);
        Ok(())
    }
}

fn new_worker() -> worker::Client {
    ww::new_client(Worker)
}

async fn double(worker: worker::Client, number: u32) -> Result<u32> {
    let mut request = worker.double_request();
    request.get().init_item().set_number(number);
    Ok(request.send().promise.await?.get()?.get_number())
}

async fn processes(session: Session) -> Result<()> {
    let (executor, me) = (session.executor()?, session.process().await?);
    let cid = me.cid().await?;
    let server = executor.spawn(Command::cached(&cid).grant(session.grant()?).link()).await?;
    let grant = Grant::default().with("worker", server.capability::<worker::Client>().await?);
    assert_eq!(executor.pids().await?, [me.pid().await?, server.pid().await?]);
    server.pause().await?;
    server.resume().await?;

    let command = Command::cached(&cid).arg("call").env("UNIT", "kg").grant(grant).stdout(Output::Capture);
    let piped = executor.spawn(command.clone().stdin_pipe()).await?;
    piped.write_stdin(b"21").await?;
    piped.close_stdin().await?;
    for child in [piped, executor.spawn(command.stdin(b"21")).await?] {
        assert_eq!(child.wait().await?, 0);
        assert_eq!(child.read_stdout().await?, b"42 kg\n");
    }

    me.unlink(&server).await?;
    executor.find(server.pid().await?).await?.kill().await?;
    assert_eq!(server.wait().await?, 0xffff_ffff);
    let limits = Limits { deadline: Duration::from_millis(1), ..Limits::default() };
    assert_eq!(executor.spawn(Command::cached(&cid).limits(limits)).await?.wait().await?, 0xefff_ffff);
    let cid = executor.put(br#"(module (memory (export "memory") 1) (func (export "_start")))"#).await?;
    assert_eq!(executor.spawn(Command::cached(&cid)).await?.monitor().await?, "exited with code 0");
    Ok(())
}

async fn store(session: Session) -> Result<()> {
    let store = session.store()?;
    store.set("worker", new_worker()).await?;
    assert!(!store.claim("worker", new_worker()).await?);
    assert_eq!(double(store.get("worker").await?, 4).await?, 8);
    assert!(store.delete("worker").await?);
    assert!(store.get::<worker::Client>("worker").await.is_err());
    assert!(store.claim("worker", new_worker()).await?);
    Ok(())
}

async fn channel(session: Session) -> Result<()> {
    let items: Channel<item::Owned> = session.make_channel(1).await?;
    select(Box::pin(items.receive()), Box::pin(ww::sleep(Duration::from_millis(1)))).await;
    items.send_with(|mut item| item.set_number(7)).await?;
    items.close().await?;
    drop(items.receive().await?.unwrap());
    items.receive().await?.unwrap().reject().await?;
    let delivery = items.receive().await?.unwrap();
    assert_eq!(delivery.value()?.get_number(), 7);
    delivery.accept().await?;
    assert!(items.receive().await?.is_none());
    Ok(())
}

async fn relay(session: Session) -> Result<()> {
    let jobs: Channel<capnp::text::Owned> = session.capability("jobs")?;
    let results: Channel<capnp::text::Owned> = session.capability("results")?;
    while let Some(job) = jobs.receive().await? {
        let text = job.value()?.to_str()?;
        assert_ne!(text, "poison");
        results.send(text.to_uppercase()).await?;
        job.accept().await?;
    }
    Ok(())
}

fn main() -> ExitCode {
    ww::run(|session| async move {
        match env::args().nth(1).as_deref() {
            Some("processes") => processes(session).await,
            Some("store") => store(session).await,
            Some("channel") => channel(session).await,
            Some("relay") => relay(session).await,
            Some("call") => {
                let number = io::read_to_string(io::stdin())?.parse().unwrap();
                println!("{} {}", double(session.capability("worker")?, number).await?, env::var("UNIT").unwrap());
                Ok(())
            }
            _ => session.serve(new_worker()).await,
        }
    })
}
