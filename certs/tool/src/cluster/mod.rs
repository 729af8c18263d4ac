//! kubeadm's commands for the PKI of a cluster, with kubeadm's names and flags.
//!
//! The logic is in `certs::cluster` and `certs::rotation`; this module parses flags and prints.

mod certificate_key;
mod check_expiration;
mod directories;
mod generate_csr;
mod init;
mod kubeconfig;
mod names;
mod renew;
mod revoke;
mod rotate_ca;
mod table;
mod times;

use std::io::Write;

use certs::cluster::Settings;

use crate::command::{Call, Command};
use crate::failure::Usage;
use crate::flag::{Flag, Kind, catalog};

pub(crate) const COMMANDS: [&Command; 8] = [
    &init::COMMAND,
    &check_expiration::COMMAND,
    &renew::COMMAND,
    &rotate_ca::COMMAND,
    &revoke::COMMAND,
    &generate_csr::COMMAND,
    &certificate_key::COMMAND,
    &kubeconfig::COMMAND,
];

const KEY_ALGORITHM: Flag =
    Flag::text("key-algorithm", "RSA-2048, RSA-3072, RSA-4096, ECDSA-P256 or ECDSA-P384");
const SERVER: Flag = Flag::text("server", "URL of the Kubernetes API, for kubeconfigs");
const VALIDITY_PERIOD: Flag = Flag::text("validity-period", "validity period of new certificates")
    .of_kind(Kind::Duration)
    .with_default("8760h");
const CA_VALIDITY_PERIOD: Flag = Flag::text("ca-validity-period", "how long new CAs are valid")
    .of_kind(Kind::Duration)
    .with_default("87600h");
const FORCE: Flag = Flag::switch("force", "overwrite files that are there already");

/// Fails for flags of CFSSL that these commands do not support. The parser accepts them for all
/// commands.
pub(crate) fn refuse_unsupported_flags(call: &Call<'_>) -> anyhow::Result<()> {
    let honoured = |name: &str| {
        name == catalog::LOGLEVEL.name || call.command.flags.iter().any(|flag| flag.name == name)
    };
    match call.flags.names().find(|name| !honoured(name)) {
        None => Ok(()),
        Some("config") => Err(Usage::error(
            "--config: kubeadm's configuration files are not supported; use flags instead",
        )),
        Some(name) => Err(Usage::error(format!("{} has no flag --{name}", call.command.name))),
    }
}

fn refuse_arguments(call: &Call<'_>) -> anyhow::Result<()> {
    match call.arguments.first() {
        None => Ok(()),
        Some(argument) => {
            Err(Usage::error(format!("{} takes no argument {argument:?}", call.command.name)))
        }
    }
}

/// Prints a line. A closed pipe (`| head`) is ignored, so that the command completes its work.
fn print_best_effort(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}

/// The settings of the flags; the defaults for those that the command does not have.
fn settings(call: &Call<'_>) -> anyhow::Result<Settings> {
    let defaults = Settings::default();
    Ok(Settings {
        key_algorithm: key_algorithm(call)?.unwrap_or(defaults.key_algorithm),
        leaf_lifetime: lifetime(call, VALIDITY_PERIOD)?.unwrap_or(defaults.leaf_lifetime),
        authority_lifetime: lifetime(call, CA_VALIDITY_PERIOD)?
            .unwrap_or(defaults.authority_lifetime),
        ..defaults
    })
}

fn key_algorithm(call: &Call<'_>) -> anyhow::Result<Option<certs::x509::KeyAlgorithm>> {
    let given = call.flags.text(KEY_ALGORITHM).map(certs::cluster::key_algorithm).transpose();
    given.map_err(|error| Usage::error(format!("--key-algorithm: {error}")))
}

/// A duration of at least a second.
fn lifetime(call: &Call<'_>, flag: Flag) -> anyhow::Result<Option<time::Duration>> {
    match call.flags.duration(flag) {
        Some(lifetime) if lifetime < time::Duration::SECOND => {
            Err(Usage::error(format!("--{} must be a second or more", flag.name)))
        }
        lifetime => Ok(lifetime),
    }
}
