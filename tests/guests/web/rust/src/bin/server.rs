//! The same routes as `js/server.js`.
use std::sync::atomic::{AtomicU32, Ordering};
use wstd::http::{Body, Client, Error, Request, Response};

static REQUESTS: AtomicU32 = AtomicU32::new(0);

#[wstd::http_server]
async fn main(request: Request<Body>) -> Result<Response<Body>, Error> {
    let query = request.uri().query().unwrap_or("").to_owned();
    let count = REQUESTS.fetch_add(1, Ordering::Relaxed) + 1;
    Ok(Response::new(match request.uri().path() {
        "/count" => count.to_string().into(),
        "/echo" => request.into_body(),
        "/big" => vec![b'x'; query.parse()?].into(),
        "/proxy" => Client::new().send(Request::get(query).body(Body::empty())?).await?.into_body(),
        "/panic" => panic!("as requested"),
        _ => "hello".into(),
    }))
}
