//! gRPC conformance cases: services as stock clients see them, including codes, texts and headers.
//!
//! Like the cases for the [`Store`](crate::Store) trait, each runs on a store of its own, and the
//! same list runs against this crate's server, a cluster of such members, and a real etcd. A case
//! uses only a connected channel.

mod alarms;
mod auth;
mod case;
mod cluster;
mod election;
mod kv;
mod leases;
mod list;
mod lock;
mod maintenance;
mod permissions;
mod shorthand;
mod users;
mod watch_answers;
mod watch_ids;
mod watching;

pub(crate) use case::Wire;
pub(crate) use list::cases;

use self::shorthand::*;
