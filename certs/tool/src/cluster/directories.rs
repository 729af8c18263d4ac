//! Flags for the directories of a cluster's PKI and kubeconfigs.

use std::path::PathBuf;

use anyhow::{Context, bail};
use certs::cluster::Layout;

use crate::command::Call;
use crate::failure::Usage;
use crate::flag::Flag;
use crate::{Effect, KeyAction, KeyChange, Perform};

pub(super) const CLUSTER: Flag =
    Flag::text("cluster", "name of a cluster of this host [default: as for other commands]");
pub(super) const DATA_DIR: Flag =
    Flag::text("data-dir", "data directory of a cluster [default: $CORACLE_DATA_DIR]");
pub(super) const CERT_DIR: Flag =
    Flag::text("cert-dir", "the PKI directory itself, for example /etc/kubernetes/pki");
pub(super) const KUBECONFIG_DIR: Flag =
    Flag::text("kubeconfig-dir", "where kubeconfigs are [default: beside the PKI directory]");

/// The directories of the flags, which need not exist.
pub(super) fn layout(call: &Call<'_>, effect: Effect) -> anyhow::Result<Layout> {
    let path = |flag| call.flags.text(flag).map(PathBuf::from);
    let mut given = [CERT_DIR, DATA_DIR, CLUSTER].into_iter().filter(|flag| path(*flag).is_some());
    if let (Some(first), Some(second)) = (given.next(), given.next()) {
        let (first, second) = (first.name, second.name);
        return Err(Usage::error(format!(
            "--{first} and --{second} are mutually exclusive: use one"
        )));
    }
    let pki = match path(CERT_DIR) {
        Some(pki) => pki,
        None => data_dir(call, effect)?.join("pki"),
    };
    let layout = Layout::beside(&pki);
    Ok(match path(KUBECONFIG_DIR) {
        Some(kubeconfigs) => Layout { kubeconfigs, ..layout },
        None => layout,
    })
}

/// As [`layout`], for a PKI that must exist.
pub(super) fn existing(call: &Call<'_>, effect: Effect) -> anyhow::Result<Layout> {
    let layout = layout(call, effect)?;
    if !layout.pki.is_dir() {
        bail!(
            "there is no PKI at {}: name its directory with --cert-dir, or the cluster with \
             --cluster or --data-dir",
            layout.pki.display()
        );
    }
    Ok(layout)
}

/// Performs a change of keys in `layout`, and in the other control planes of its cluster.
pub(super) fn change(
    call: &Call<'_>,
    layout: &Layout,
    action: KeyAction<'_>,
    perform: Perform<'_>,
) -> anyhow::Result<()> {
    let Some(change_keys) = call.host.change_keys else { return perform(layout) };
    let is_for_this_host = call.flags.text(CERT_DIR).is_some();
    change_keys(&KeyChange { layout, is_for_this_host, action }, perform)
}

fn data_dir(call: &Call<'_>, effect: Effect) -> anyhow::Result<PathBuf> {
    let (name, path) = (call.flags.text(CLUSTER), call.flags.text(DATA_DIR));
    match call.host.choose_cluster {
        Some(choose) => choose(name, path, effect),
        None => path.map(PathBuf::from).context("name a data directory with --data-dir"),
    }
}
