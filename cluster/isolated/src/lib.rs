//! Nodes in namespaces of their own, and the process that keeps them. With `coracle up --isolated` those are all:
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
//!
//! The further nodes of plain `up` are the same, on other ground: they have the machine's files, are attached to its own
//! node, and outlive its process (`docs/adr/0104-further-nodes-have-the-machines-files.md`).

mod admission;
mod cgroups;
mod choice;
mod control_planes;
mod first_node;
mod fleet;
mod further;
pub mod init;
pub mod inside;
mod life;
pub mod machine;
mod orders;
mod places;
mod plan;
mod ports;
mod process;
mod root;
mod stops;
mod survivor;

pub(crate) use self::choice::choose;
pub(crate) use self::first_node::Surroundings;
pub(crate) use self::further::FurtherNodes;
pub(crate) use self::life::run;
pub use self::plan::api_url;
pub use self::survivor::{is_running, sweep};
