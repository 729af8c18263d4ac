//! `init`: generates the PKI of a cluster without starting it.

use std::path::Path;

use anyhow::Context;
use certs::cluster::{ClusterPki, HostNames, LEAVES, Place, Settings};
use certs::rotation::{HeldStep, round};
use time::OffsetDateTime;

use super::directories::{CERT_DIR, CLUSTER, DATA_DIR, KUBECONFIG_DIR, layout};
use super::names::{ADVERTISE_ADDRESS, NODE_NAME, SERVICE_CIDR, host_names, server_of};
use super::{
    CA_VALIDITY_PERIOD, KEY_ALGORITHM, SERVER, VALIDITY_PERIOD, print_best_effort,
    refuse_arguments, settings,
};
use crate::Effect;
use crate::command::{Call, Command, Group};
use crate::failure::Usage;

pub(super) const COMMAND: Command = Command {
    name: "init",
    group: Group::Cluster,
    summary: "Create the whole PKI of a cluster without starting it",
    usage: &[
        "[--data-dir DIR | --cert-dir DIR] [--kubeconfig-dir DIR] [--key-algorithm ALGORITHM]",
    ],
    help: "As `kubeadm init phase certs all`: CAs, certificates and the service-account key,\n\
           with kubeadm's names, subjects and usages. Existing valid files are kept, so a CA of\n\
           your own in ca.crt and ca.key signs the certificates; the same holds for front-proxy-ca and\n\
           etcd/ca. With --kubeconfig-dir the kubeconfigs are written too, as by `kubeadm init phase\n\
           kubeconfig all`. `coracle up` does all this automatically.\n\n\
           Example:\n  {name} init --cert-dir ./pki --key-algorithm RSA-2048 --node-name node-1",
    flags: &[
        CLUSTER,
        DATA_DIR,
        CERT_DIR,
        KUBECONFIG_DIR,
        KEY_ALGORITHM,
        VALIDITY_PERIOD,
        CA_VALIDITY_PERIOD,
        NODE_NAME,
        ADVERTISE_ADDRESS,
        SERVICE_CIDR,
        SERVER,
    ],
    run,
};

fn run(call: &Call<'_>) -> anyhow::Result<()> {
    refuse_arguments(call)?;
    let kubeconfigs = call.flags.text(KUBECONFIG_DIR).map(Path::new);
    if kubeconfigs.is_none() && call.flags.is_given(SERVER) {
        return Err(Usage::error("--server is for kubeconfigs: it needs --kubeconfig-dir"));
    }
    let (layout, host, settings) =
        (layout(call, Effect::Creates)?, host_names(call)?, settings(call)?);
    let pki = complete(call, &layout.pki, &host, settings).context("the PKI is not complete")?;
    print_best_effort(&format!("the PKI is complete: {}", layout.pki.display()));
    let Some(directory) = kubeconfigs else { return Ok(()) };
    let server = call.flags.text(SERVER).map_or_else(|| server_of(&host), str::to_owned);
    for spec in &LEAVES {
        if let Place::Kubeconfig(name) = spec.place {
            let path = directory.join(name);
            pki.ensure_kubeconfig(spec, &path, &server)?;
            print_best_effort(&path.display().to_string());
        }
    }
    Ok(())
}

/// Runs a round, which locks the directory, so a running cluster does not interfere.
fn complete(
    call: &Call<'_>,
    pki: &Path,
    host: &HostNames,
    mut settings: Settings,
) -> anyhow::Result<ClusterPki> {
    let has_cluster = has_cluster(call, pki);
    // Only the cluster knows whether this host may begin a rollover.
    settings.shares_authorities = has_cluster;
    let now = OffsetDateTime::now_utc();
    let first = round(pki, host, &settings, now)?;
    if has_cluster || first.held.is_empty() {
        first.held.iter().for_each(note_held);
        return Ok(first.pki);
    }
    // No other process would ever take these steps, and there is no node to ask.
    for held in &first.held {
        held.take(pki, now)?;
    }
    Ok(round(pki, host, &settings, now)?.pki)
}

/// True if the PKI is that of a data directory. kubeadm's `/etc/kubernetes/pki` is a link to one.
fn has_cluster(call: &Call<'_>, pki: &Path) -> bool {
    let Some(is_data_dir) = call.host.is_data_dir else { return false };
    let is_in_data_dir = |pki: &Path| pki.ends_with("pki") && is_data_dir(base::file::parent(pki));
    is_in_data_dir(pki) || pki.canonicalize().is_ok_and(|target| is_in_data_dir(&target))
}

fn note_held(held: &HeldStep) {
    let authority = held.kind.name();
    let step = held.step.name();
    eprintln!(
        "note: the step {step} of the CA {authority} is due. The running cluster takes it once all nodes and \
         servers have followed; to take it yourself, run `coracle certs rotate-ca {authority} --step {step}`"
    );
}
