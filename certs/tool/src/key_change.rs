//! A change of a cluster's keys, which the calling binary extends to the cluster's other control planes.

use std::path::Path;

use certs::cluster::{AuthorityKind, Layout};
use certs::rotation::Step;
use certs::x509::{Reason, Serial};

pub struct KeyChange<'a> {
    pub layout: &'a Layout,
    /// True if `--cert-dir` names the files, which are then meant in place of a cluster.
    pub is_for_this_host: bool,
    pub action: KeyAction<'a>,
}

#[derive(Clone, Copy)]
pub enum KeyAction<'a> {
    Renew,
    Rollover {
        authorities: &'a [AuthorityKind],
        step: Step,
        /// True if the user has set the time between the automatic steps.
        is_paced: bool,
        is_forced: bool,
    },
    Revoke {
        authority: AuthorityKind,
        serial: &'a Serial,
        reason: Reason,
    },
}

/// Makes the change in one PKI, and prints the result.
pub type Perform<'a> = &'a dyn Fn(&Layout) -> anyhow::Result<()>;

/// Refuses the change before it is performed, or makes it hold for all control planes.
pub type ChangeKeys = fn(&KeyChange<'_>, Perform<'_>) -> anyhow::Result<()>;

impl KeyChange<'_> {
    /// The data directory around the PKI, if the PKI has the name that it has in one.
    pub fn data_dir(&self) -> Option<&Path> {
        let pki = &self.layout.pki;
        pki.ends_with("pki").then(|| base::file::parent(pki))
    }
}
