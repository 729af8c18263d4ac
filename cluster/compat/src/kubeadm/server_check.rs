//! The checks that a server makes of its flags at its start, made beforehand and told in the configuration's names.

use anyhow::{bail, ensure};
use kubelet_lite::RuntimeKind;
use local::exit::Usage;
use network::cidr::{DEFAULT_CLUSTER_CIDR, overlaps};
use settings::server::ServerSettings;

/// `origins` has each flag as `--name=value`, after the field that it comes from.
pub fn check(all: ServerSettings, origins: &[(String, String)]) -> anyhow::Result<()> {
    let ServerSettings { flags, mut up } = all;
    up.harden()?;
    if let Err(Usage(message)) = flags.apply(&mut up) {
        bail!("{}", with_fields(&message, origins));
    }
    let has_default =
        up.parts.controllers.cluster_cidr.is_none() && up.runtime != RuntimeKind::None;
    ensure!(
        !(has_default && overlaps(&DEFAULT_CLUSTER_CIDR, &up.service_ranges.v4())),
        "networking.serviceSubnet: it overlaps the pods' default range {DEFAULT_CLUSTER_CIDR}; change it, or set networking.podSubnet"
    );
    Ok(())
}

/// Puts before a message the fields of the flags that it names.
fn with_fields(message: &str, origins: &[(String, String)]) -> String {
    let words = Vec::from_iter(message.split([' ', ':', ',', '=']));
    let is_named = |flag: &str| flag.split('=').next().is_some_and(|name| words.contains(&name));
    let named = origins.iter().filter(|(_, flag)| is_named(flag));
    let mut fields: Vec<&str> = named.map(|(field, _)| field.as_str()).collect();
    fields.dedup();
    if fields.is_empty() { message.to_owned() } else { format!("{}: {message}", fields.join(", ")) }
}
