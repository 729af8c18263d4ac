//! The connection's task, in which its requests may run, with their responses written together.
//!
//! ```text
//!  woken ──► HTTP/2 reads all that came ──► every request runs as far as it can ──► HTTP/2 writes
//!            all that was answered into one buffer ──► one write to the socket
//! ```
//!
//! Clients such as clientv3 put many calls on one connection. With a task per call, hyper's
//! default, each response wakes the connection separately and each large frame is a write of its
//! own: system calls are half the cost of a small read, and under TLS each is a record besides.
//! With [`Execution::Connection`](crate::Execution::Connection) a hundred reads that arrive together
//! cost one read, one write and no task. So work that keeps a processor busy for long must not run in
//! a request: it would delay the other requests of the connection. Parallelism is between connections,
//! not within one.
//!
//! Rejected: a delay before writing, which trades latency for the same gain.

mod corked;
mod preface;
mod task;
mod wakes;

pub(super) use corked::Corked;
pub(super) use preface::{PREFACE, PrefaceStream};
pub(super) use task::{ConnectionTask, Requests};
