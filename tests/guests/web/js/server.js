// The same routes as `rust/src/bin/server.rs`, and `/later`, which fetches a URL after its response.
import { Hono } from "hono";

const app = new Hono();
const query = (c) => new URL(c.req.url).search.slice(1);
let requests = 0;

app.get("/", (c) => c.text("hello"));
app.get("/count", (c) => c.text(`${++requests}`));
app.post("/echo", (c) => c.body(c.req.raw.body));
app.get("/big", (c) => c.text("x".repeat(+query(c))));
app.get("/proxy", async (c) => c.text(await (await fetch(query(c))).text()));
app.get("/panic", () => {
  throw new Error("as requested");
});
app.get("/later", (c) => {
  c.executionCtx.waitUntil(new Promise((done) => setTimeout(done, 50)).then(() => fetch(query(c))));
  return c.text("soon");
});
addEventListener("fetch", (event) => event.respondWith(app.fetch(event.request, {}, event)));
