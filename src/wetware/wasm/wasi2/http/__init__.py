"""`wasi:http` 0.2 (github.com/WebAssembly/WASI, `wasip2/http`), over the site and the HTTP grant."""
