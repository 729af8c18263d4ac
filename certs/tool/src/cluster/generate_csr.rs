//! `generate-csr`: writes keys and requests for all certificates, to be signed elsewhere.

use certs::cluster::write_all_requests;

use super::directories::{CERT_DIR, CLUSTER, DATA_DIR, KUBECONFIG_DIR, layout};
use super::names::{ADVERTISE_ADDRESS, NODE_NAME, SERVICE_CIDR, host_names, server_of};
use super::{FORCE, KEY_ALGORITHM, SERVER, print_best_effort, refuse_arguments, settings};
use crate::Effect;
use crate::command::{Call, Command, Group};

pub(super) const COMMAND: Command = Command {
    name: "generate-csr",
    group: Group::Cluster,
    summary: "Write keys and requests for all certificates of a cluster",
    usage: &["[--cert-dir DIR] [--kubeconfig-dir DIR] [--key-algorithm ALGORITHM] [--force]"],
    help: "For a cluster with an external CA. Writes NAME.key and NAME.csr to the PKI directory,\n\
           and for each kubeconfig one that contains the key, with NAME.conf.csr beside it. Have the\n\
           requests signed; put each certificate beside its key as NAME.crt, or base64-encoded as\n\
           client-certificate-data into its kubeconfig; put the CAs' certificates there as\n\
           ca.crt, front-proxy-ca.crt and etcd/ca.crt. `coracle up` then uses them, and lists what is\n\
           still missing. Nothing is overwritten without --force. Prints the paths of the requests.\n\n\
           Example:\n  {name} generate-csr --cert-dir ./pki --kubeconfig-dir . --node-name node-1",
    flags: &[
        CLUSTER,
        DATA_DIR,
        CERT_DIR,
        KUBECONFIG_DIR,
        KEY_ALGORITHM,
        NODE_NAME,
        ADVERTISE_ADDRESS,
        SERVICE_CIDR,
        SERVER,
        FORCE,
    ],
    run,
};

fn run(call: &Call<'_>) -> anyhow::Result<()> {
    refuse_arguments(call)?;
    let host = host_names(call)?;
    let server = call.flags.text(SERVER).map_or_else(|| server_of(&host), str::to_owned);
    let settings = settings(call)?;
    let force = call.flags.is_on(FORCE);
    for path in
        write_all_requests(&layout(call, Effect::Creates)?, &host, &server, &settings, force)?
    {
        print_best_effort(&path.display().to_string());
    }
    Ok(())
}
