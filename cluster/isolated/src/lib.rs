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
//! ask [`run_process::inside`] (`docs/design/kubelet.md`).
//!
//! The further nodes of plain `up` are the same, on other ground: they have the machine's files, are attached to its own
//! node, and outlive its process.

mod admission;
pub mod cgroups;
pub mod choice;
mod control_planes;
mod crash_loop;
mod first_node;
mod fleet;
mod further;
mod image_cache;
mod images;
mod ingress;
mod init;
mod links;
mod live_ports;
mod load_balancer;
pub mod machine;
mod mounts;
mod node_network;
mod orders;
mod places;
mod plan;
mod presence;
mod process;
pub mod published;
mod root;
mod stops;
mod survivor;
mod switch;
mod system_files;

pub use self::first_node::{FirstNetwork, Surroundings};
pub use self::fleet::Fleet;
pub use self::further::FurtherNodes;
pub use self::init::{COMMAND as INIT_COMMAND, run as run_init};
pub use self::live_ports::{Destination, LivePorts};
pub use self::mounts::node_mounts;
pub use self::node_network::NodeNetwork;
pub use self::plan::{STORE_PORT, internal_api_url};
pub use self::survivor::{is_running, sweep};
pub use self::switch::enter;
