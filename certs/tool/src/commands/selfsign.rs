//! `selfsign`: makes a key and a self-signed certificate for tests.

use anyhow::Context;
use time::OffsetDateTime;

use super::spec;
use crate::command::{Call, Command, Group};
use crate::failure::Usage;
use crate::flag::catalog;
use crate::log;
use crate::output::Material;
use crate::self_signing;
use crate::sign::split_hosts;
use crate::signer::signing_config;

pub(crate) const COMMAND: Command = Command {
    name: "selfsign",
    group: Group::Sign,
    summary: "Create a key and a self-signed certificate, for tests",
    usage: &["[-config FILE] [-profile NAME] HOSTNAME CSRJSON"],
    help: "Do not use self-signed certificates in production. HOSTNAME, or a comma-separated list, is\n\
           used if CSRJSON has no hosts. The certificate is valid for three months unless the\n\
           configuration has another expiry.\n\n\
           Example:\n  {name} selfsign test.example csr.json | {json} -bare test",
    flags: &[catalog::CONFIG, catalog::PROFILE, catalog::HOSTNAME],
    run,
};

fn run(call: &Call<'_>) -> anyhow::Result<()> {
    let expected = || Usage::error("selfsign takes two arguments: HOSTNAME and CSRJSON");
    let (hosts, file) = match (call.flags.text(catalog::HOSTNAME), call.arguments.as_slice()) {
        (Some(hosts), [file]) => (hosts, file.as_str()),
        (None, [hosts, file]) => (hosts.as_str(), file.as_str()),
        _ => return Err(expected()),
    };
    let mut spec = spec::read_from(file)?;
    if spec.hosts().is_empty() {
        spec.set_hosts(split_hosts(hosts)).context("HOSTNAME")?;
    }
    let config = signing_config(&call.flags)?;
    let mut profile =
        config.profile_to_sign_with(call.flags.text(catalog::PROFILE).unwrap_or_default())?.clone();
    if call.flags.text(catalog::CONFIG).is_none() {
        profile.expiry = Some(self_signing::LIFETIME);
    }
    log::info!("generate received request");
    let (key, request) = spec.generate()?;
    let certificate = self_signing::certify(&spec, &key, &profile, OffsetDateTime::now_utc())?;
    log::warning!("self-signed certificates are for tests only: clients cannot verify them");
    Material::new(certificate.to_pem(), &request, &key)?.print()
}
