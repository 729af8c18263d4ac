//! `revoke-certificate`: revokes a certificate that the cluster signed.

use std::path::Path;

use anyhow::{Context, bail};
use certs::Embedded;
use certs::cluster::{AuthorityKind, Bundle};
use certs::rotation::{REVOCATION_LISTS, revoke, revoke_serial};
use certs::x509::{Certificate, Reason, Serial};
use time::OffsetDateTime;

use super::directories::{CERT_DIR, CLUSTER, DATA_DIR, change, existing};
use crate::command::{Call, Command, Group};
use crate::failure::Usage;
use crate::flag::Flag;
use crate::output::print_line;
use crate::{Effect, KeyAction};

const SERIAL: Flag = Flag::text("serial", "serial number in decimal, in place of a file");
const AUTHORITY: Flag =
    Flag::text("authority", "with --serial, who signed it: ca, etcd-ca or front-proxy-ca");
const REASON: Flag =
    Flag::text("reason", "why, by name or number of RFC 5280").with_default("unspecified");

pub(super) const COMMAND: Command = Command {
    name: "revoke-certificate",
    group: Group::Cluster,
    summary: "Revoke a certificate that the cluster signed",
    usage: &[
        "FILE [--cluster NAME | --data-dir DIR | --cert-dir DIR] [--reason REASON]",
        "--serial N --authority NAME [--cluster NAME | --data-dir DIR | --cert-dir DIR]",
    ],
    help: "FILE is a certificate, or a kubeconfig with one inside. The CA's key signs a list in\n\
           crl.pem, in the PKI directory. A running cluster reads it within seconds: the API, all\n\
           kubelets and the store refuse new connections and close existing ones, including watches. A\n\
           revocation is permanent; replace a certificate of the cluster itself with `renew`. It holds\n\
           for all control planes, and is refused if a server is down; --cert-dir reaches no other host.\n\n\
           Examples:\n  {name} revoke-certificate leaked.kubeconfig --reason keyCompromise\n  {name} revoke-certificate --serial 1234 --authority etcd-ca",
    flags: &[CLUSTER, DATA_DIR, CERT_DIR, SERIAL, AUTHORITY, REASON],
    run,
};

fn run(call: &Call<'_>) -> anyhow::Result<()> {
    let reason = call.flags.text(REASON).unwrap_or_default();
    let reason =
        Reason::parse(reason).map_err(|error| Usage::error(format!("--reason: {error}")))?;
    let target = target(call)?;
    let layout = existing(call, Effect::Revokes)?;
    let (authority, serial, certificate) = match target {
        Target::File(path) => {
            let certificate = read(Path::new(&path))?;
            (issuer(&layout.pki, &certificate)?, certificate.serial().clone(), Some(certificate))
        }
        Target::Serial(kind, serial) => (kind, serial, None),
    };
    change(call, &layout, KeyAction::Revoke { authority, serial: &serial, reason }, &|layout| {
        let pki = &layout.pki;
        let now = OffsetDateTime::now_utc();
        let told = if let Some(certificate) = &certificate {
            revoke(pki, certificate, reason, now)?;
            format!("{} with serial number {serial}", certificate.subject())
        } else {
            revoke_serial(pki, authority, &serial, reason, now)?;
            format!("serial number {serial} of {}", authority.name())
        };
        print_line(&format!("revoked {told} in {}", pki.join(REVOCATION_LISTS).display()))
    })
}

fn issuer(pki: &Path, certificate: &Certificate) -> anyhow::Result<AuthorityKind> {
    for kind in AuthorityKind::ALL {
        let bundle = Bundle::read(&pki.join(format!("{}.crt", kind.path())))?;
        let mut authorities = bundle.iter().flat_map(Bundle::certificates);
        if authorities.any(|authority| certificate.verify_issued_by(authority).is_ok()) {
            return Ok(kind);
        }
    }
    bail!("cannot revoke {}: no CA of this cluster has signed it", certificate.subject())
}

enum Target {
    File(String),
    Serial(AuthorityKind, Serial),
}

fn target(call: &Call<'_>) -> anyhow::Result<Target> {
    let authority = call.flags.text(AUTHORITY);
    match (call.arguments.as_slice(), call.flags.text(SERIAL)) {
        ([file], None) if authority.is_none() => Ok(Target::File(file.clone())),
        ([_], None) => Err(Usage::error("--authority is only for --serial")),
        ([], Some(serial)) => {
            let serial =
                serial.parse().map_err(|error| Usage::error(format!("--serial: {error}")))?;
            let kind = AuthorityKind::ALL.into_iter().find(|kind| Some(kind.name()) == authority);
            kind.map(|kind| Target::Serial(kind, serial)).ok_or_else(|| {
                Usage::error("--serial needs --authority: ca, etcd-ca or front-proxy-ca")
            })
        }
        _ => Err(Usage::error("name what to revoke: one file, or --serial with --authority")),
    }
}

fn read(path: &Path) -> anyhow::Result<Certificate> {
    let text = base::textfile::read(path)?;
    if text.contains("-----BEGIN CERTIFICATE-----") {
        return Certificate::from_pem(&text)
            .with_context(|| format!("{} holds no certificate", path.display()));
    }
    match Embedded::parse(&text) {
        Ok(kubeconfig) => Certificate::from_pem(&kubeconfig.pair.certificate)
            .with_context(|| format!("{} holds a broken certificate", path.display())),
        Err(reason) => {
            bail!("{} is neither a certificate nor a kubeconfig with one: {reason}", path.display())
        }
    }
}
