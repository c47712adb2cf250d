//! Usage: client URL [SIZE]. Gets the URL, or posts SIZE bytes to it, and prints the response or the error.
use wstd::http::{Body, Client, Error, Request};

#[wstd::main]
async fn main() -> Result<(), Error> {
    let args: Vec<String> = std::env::args().collect();
    let request = match args.get(2) {
        Some(size) => Request::post(&args[1]).body(Body::from(vec![b'x'; size.parse()?]))?,
        None => Request::get(&args[1]).body(Body::empty())?,
    };
    let mut response = Client::new().send(request).await?;
    println!("{} {}", response.status(), response.body_mut().str_contents().await?);
    Ok(())
}
