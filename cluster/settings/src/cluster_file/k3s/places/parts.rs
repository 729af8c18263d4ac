//! The labels and add-ons that a k3s server has without a flag.

use std::path::Path;

use super::site::{FIELD, Occasion, Site, has_content};
use crate::cluster_file::Flags;
use crate::cluster_file::k3s::{Keys, defaults};
use crate::key;
use crate::node::network::plug_in_configuration;

pub(super) fn add(site: &Site, keys: &Keys, flags: &mut Flags) {
    // An imported Node has its labels, and a further one would change where pods may run.
    let is_new = site.occasion == Occasion::Start;
    let has_etcd = keys.is_on("cluster-init") || flags.has(key!("server"));
    let has_traefik = flags.has(key!("ingress")) && !keys.disables("traefik");
    for (part, is_wanted) in [
        ("roles", is_new),
        ("etcd-role", is_new && has_etcd),
        ("runtimes", is_new && !keys.disables("runtimes") && !is_skipped("runtimes", keys, flags)),
        ("metrics-pod", defaults::is_real_host(flags) && !keys.disables("metrics-server")),
        ("no-metrics", keys.disables("metrics-server")),
        ("traefik-on-demand", has_traefik && flags.has(key!("helm-charts"))),
    ] {
        if is_wanted {
            flags.add_own(FIELD, key!("k3s-parts"), part);
        }
    }
}

/// True if the real Traefik is asked for, or if its manifest is hidden to make room for another controller.
pub fn replaces_ingress(keys: &Keys, flags: &Flags) -> bool {
    flags.lists(key!("k3s-parts"), "traefik") || is_skipped("traefik", keys, flags)
}

fn is_skipped(add_on: &str, keys: &Keys, flags: &Flags) -> bool {
    let file = format!("server/manifests/{add_on}.yaml.skip");
    defaults::directory(keys, flags).is_some_and(|directory| directory.join(file).exists())
}

/// A `traefik.yaml` of the user's own is applied as any manifest is.
pub(super) fn check_traefik_file(site: &Site, file: &Path, flags: &mut Flags) {
    if site.occasion == Occasion::Start && has_content(file) && crate::manifests::is_of_k3s(file) {
        flags.remarks.push(format!(
            "{}: k3s's own HelmChart is not applied; put your values into a HelmChartConfig kube-system/traefik",
            file.display()
        ));
    }
}

/// Pods were attached by the first file. Only flannel's is carried over, with the plug-ins that are chained to it.
pub(super) fn check_cni_files(directory: &Path, flags: &mut Flags) {
    let first = plug_in_configuration(directory).filter(|_| !flags.has(key!("cni-conf-dir")));
    if let Some(file) = first.filter(|file| !file.ends_with("10-flannel.conflist")) {
        flags.remarks.push(format!(
            "{}: pods start without it, on the built-in network; after the move, delete it, restart the add-on \
             that wrote it, such as Multus, and then the pods that need it",
            file.display()
        ));
    }
}
