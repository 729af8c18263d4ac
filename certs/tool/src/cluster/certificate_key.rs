//! `certificate-key`: prints a random key for `kubeadm init --certificate-key`.

use super::refuse_arguments;
use crate::command::{Call, Command, Group};
use crate::output::print_line;

pub(super) const COMMAND: Command = Command {
    name: "certificate-key",
    group: Group::Cluster,
    summary: "Print a random key for the encryption of certificates in a cluster",
    usage: &[""],
    help: "32 random bytes in hexadecimal, for kubeadm's --certificate-key or, in base64, for an\n\
           encryption configuration.\n\n\
           Example:\n  {name} certificate-key",
    flags: &[],
    run,
};

fn run(call: &Call<'_>) -> anyhow::Result<()> {
    refuse_arguments(call)?;
    print_line(&certs::cluster::certificate_key()?)
}
