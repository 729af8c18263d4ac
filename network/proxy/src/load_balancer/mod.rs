//! Addresses for LoadBalancer Services.
//!
//! The control plane allocates them from a pool, with the statuses of Services as the only record. Each node
//! ranks the nodes for an address in the same way, and holds it while none before it is alive. That takes no
//! write to the API, so an address moves also when the host of the control plane is the one that is lost.

mod allocator;
mod announcer;
mod election;
pub(crate) mod kept;
mod loopback;
mod machine;
mod on_nodes;
mod pool;
mod rivals;
mod standby;
mod standby_ports;
mod wish;

pub use allocator::{Reach, allocate, release_foreign};
pub(crate) use allocator::{is_on_nodes, watch};
pub use announcer::{Tenure, announce};
pub use loopback::SUBSTITUTE_OFFSETS;
pub use machine::MachineBalancer;
pub use on_nodes::{INGRESS, Reserved, allocate_on_nodes, release_nodes};
pub use pool::Pool;
pub use standby::Standby;
pub(crate) use standby_ports::https_port_beside;
