//! Images: the local store, imports of archives, pulls from registries, unpacking of layers.
//!
//! A store is a directory that processes may share (isolated nodes and `image import`), whatever their namespaces.
//! Each cluster has one, and its content may lie in a [shared] one of the same layout:
//!
//! ```text
//! index.json             references → manifest, config, layers; replaced by a rename
//! blobs/sha256/<hex>     manifests, configs and compressed layers as they came
//! layers/<hex>/fs        one unpacked layer, named by its ChainID; deletions as overlayfs marks them
//! layers/<hex>/recipe    what `fs` lacks of the layer's tar archive
//! layers/<hex>/synced    the mark that `fs` is on disk; without it `fs` is checked before its use
//! layers/<hex>/census    the entries and bytes that `fs` had then
//! layers/<hex>/replaced  a damaged `fs`, until no container uses the layer
//! layers/<hex>/users/    one empty file per root file system that is mounted over it
//! linked/                a cluster's hard links to the shared store
//! downloads/<hex>        a blob of a pull that is not complete, by repository and digest; `.part` while fetched
//! downloads/<hex>.turn   held by the one pull of an image that goes ahead
//! tmp/<pid>.r<random>/   other content that is not complete; locked by its process
//! lock                   held while the index changes or content is removed
//! ```
//!
//! Nothing appears under its final name before it is complete, verified and on disk. What a crash
//! leaves in `tmp/` the next change removes.
//!
//! Digests are no secret, so they open no stored content. A pull uses a stored blob only if its registry has
//! delivered that blob before, and an unpacked layer only if it has a blob with that content.

mod archive;
mod blobs;
mod builtin;
mod cache;
mod claim;
mod config;
mod damage;
mod digest;
mod error;
mod export;
mod index;
mod layer;
mod lenient;
mod limits;
pub mod links;
pub mod machine;
mod merge;
mod naming;
mod platform;
mod pull;
mod register;
mod registry;
mod settings;
pub mod shared;
mod sharing;
mod staging;
mod store;
mod sweep;
mod tree;
mod unpacking;
mod unused;
mod users;

pub use archive::Progress;
pub use blobs::Blob;
pub use builtin::{HELLO, HELLO_REFERENCE};
pub use cache::Cache;
pub use config::{INDEX_TYPES, ImageConfig, MANIFEST_TYPES};
pub use digest::{of_bytes as digest_of, of_file as digest_of_file};
pub use error::Error;
pub use index::ImageRecord;
pub use layer::{decompress, unpack as unpack_layer};
pub use merge::Merge;
pub use naming::{Push, is_short_for, is_this_machine, local_port};
pub use pull::{pull, pull_for_node};
pub use register::Registered;
pub use registry::Credentials;
pub use runtime_contract::{Reference, ReferenceError};
pub use settings::{ContainerdConfig, Registries};
pub use staging::Delivery;
pub use store::{Lock, Store};
pub(crate) use tree::sync as sync_tree;
