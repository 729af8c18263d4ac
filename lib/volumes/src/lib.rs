//! Whose a local volume is, and where its data lies.
//!
//! A PersistentVolume names a path, but that path travels with every backup and copy of the store. The data of a
//! provisioned volume is therefore the entry of its name in the node's *directory of volumes*, whatever the object
//! says. [`locate`] applies this rule for the kubelet, the provisioner, backups, restores and exports.
//!
//! An entry that is a link is a *borrowed* volume: it is mounted and backed up, and its data is never deleted. A node
//! makes such links only if its [`Origin`] says that it has inherited the paths. [`users`] tells the lender of them.
//!
//! The exception is a link to a [`Deed`], which makes a directory on another disk the node's own.
//!
//! A new volume's path comes from [`pattern`], and [`access`] keeps the host's other users away from it. The files of a
//! partial restore take that path over by [`exchange`]. `docs/design/volumes.md` has the design.
//!
//! All functions block.

pub mod access;
mod deed;
pub mod exchange;
mod location;
pub mod mounts;
mod origin;
pub mod pattern;
pub mod users;

pub use objects::local_volume::{PATTERN_PATH, SHARED_BY};

pub use self::deed::{DEEDS, Deed, DeedLink, PRIVATE, Provenance};
pub use self::location::{Location, Missing, Volume, borrow, borrowed, has_inherited, locate};
pub use self::origin::Origin;

/// Annotation of a PersistentVolume that skips the bin: the UID of a claim that no undo brings back.
pub const EPHEMERAL_CLAIM: &str = "coracle.io/ephemeral-claim";

/// Annotation of a PersistentVolume on a named disk: the end of its path, below that disk.
pub const PATH_ON_DISK: &str = "coracle.io/path-on-disk";
/// Annotation of such a volume until its node has made the directory.
pub const UNPLACED: &str = "coracle.io/unplaced";
/// Its value if the disk stands for the node's directory of volumes. That path comes from the Node, which many may annotate.
pub const AMONG_VOLUMES: &str = "among-volumes";
/// Annotation of an unplaced volume whose path a claim of another namespace may have had before.
pub const NEEDS_NEW_DIRECTORY: &str = "coracle.io/needs-new-directory";
/// Annotation of a shared volume until its new holder has found the data: the Unix time at which that node was asked.
pub const OFFERED_AT: &str = "coracle.io/offered-at";

/// The name of the directory of volumes in a data directory.
const DIRECTORY: &str = "volumes";
