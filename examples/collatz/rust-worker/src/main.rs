//! Counts the Collatz steps of each number in the channel "items", and reports them to "results".
use collatz_capnp::{item, results};

ww::schemas!();

fn steps(mut number: u64) -> u32 {
    assert!(number != 0, "0 never reaches 1");
    let mut count = 0;
    while number != 1 {
        number = if number % 2 == 0 { number / 2 } else { 3 * number + 1 };
        count += 1;
    }
    count
}

async fn work(session: ww::Session) -> ww::Result<()> {
    let items: ww::Channel<item::Owned> = session.capability("items")?;
    let results: results::Client = session.capability("results")?;
    while let Some(item) = items.receive().await? {
        let number = item.value()?.get_number();
        let mut request = results.record_request();
        request.get().set_number(number);
        request.get().set_steps(steps(number.into()));
        request.send().promise.await?;
        item.accept().await?;
    }
    Ok(())
}

fn main() -> std::process::ExitCode {
    ww::run(work)
}
