//! `init`: generates the PKI of a cluster without starting it.

use std::path::Path;

use anyhow::Context;
use certs::cluster::{LEAVES, Place};
use certs::rotation::round;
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
    // The round locks the directory, so a running cluster does not interfere.
    let round = round(&layout.pki, &host, &settings, OffsetDateTime::now_utc());
    let pki = round.context("the PKI is not complete")?.pki;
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
