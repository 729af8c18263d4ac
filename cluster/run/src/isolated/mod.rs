//! `coracle up --isolated`: nodes in namespaces of their own, and the process that keeps them.
//!
//! ```text
//!  the machine │ API, store, Ingress, --publish ─► the machine's process ─► egress
//!  ────────────┼──────────────────────────────────────────┬───────────────────────
//!  the switch  │            ┌─────────────────────────────┼──────────────┐
//!  the nodes   │   init ─ `up` or `server`       init ─ `agent`    init ─ `agent`
//! ```
//!
//! Inside a node runs the ordinary command, which takes the node for its host. The few steps in which it differs
//! ask [`inside`] (`docs/adr/0103-isolated-nodes-are-hosts.md`).

mod admission;
mod cgroups;
mod choice;
mod fleet;
pub mod init;
pub mod inside;
mod life;
pub mod machine;
mod orders;
mod plan;
mod ports;
mod process;
mod root;

pub use self::cgroups::sweep;
pub(crate) use self::choice::choose;
pub(crate) use self::life::run;
pub use self::plan::api_url;
