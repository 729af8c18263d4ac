//! Percent-encoding of the characters that people type into URLs and that hyper refuses, as in `?query=up{job="a"}`.
//!
//! nginx passes them on, and curl and many scripts send them. hyper answers 400 before any handler runs and has no
//! option for it, so the targets are encoded on their way from the socket. That needs the framing of the stream.
//! Where the framing is in any doubt, the rest of the connection passes unchanged: a changed body would be far worse
//! than a refused quote. Rejected: a patched `http` crate, which would loosen the API server too.
//!
//! HTTP/2 is here for curl, which chooses it for every `https` URL and leaves all four characters as they are typed.
//! Browsers encode them. The fuzz targets `http1_targets` and `http2_targets` compare hyper's view with and without this.

mod escape;
mod hpack;
mod http1;
mod http2;
mod stream;

pub use stream::escaping;
