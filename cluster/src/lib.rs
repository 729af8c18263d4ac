//! The composition of the parts into what the commands run.
//!
//! From the top: `kubeadm` translates to `server`, which is `up` with peers; `alone` runs one part in the place of its
//! upstream program. Below them lie `node` and `api`, which set parts up, `built_in`, which shows them as pods, and
//! `supervisor`, `data_dir` and `host`.

pub mod alone;
mod api;
mod built_in;
pub mod clean;
pub mod cluster_file;
pub mod data_dir;
pub mod doctor;
mod documents;
pub mod exit;
pub mod explain;
mod flags;
pub mod host;
pub mod image;
pub mod inspect;
pub mod kind;
pub mod kubeadm;
pub mod local_registry;
pub mod logging;
mod node;
pub mod node_name;
mod reserve;
pub mod server;
mod supervisor;
mod tls;
pub mod token;
pub mod up;
