//! Keeps a cluster that is restored beside its original from inheriting that one's ports.

use std::path::Path;

use local::data_dir;
use local::data_dir::lineage::{self, API_PORT, Original};
use local::files;
use settings::kinds::Kind;
use settings::{Key, Record, Recorded, Role, Values, key, keys};

use crate::backup::Unpacked;

const SECURE_PORT: Key = key!("secure-port");

/// Removes the ports at which clients write, unless they are 0 or `kept` has them too. Returns their flags.
pub fn take_fixed_ports(values: &mut Values, kept: &Values) -> Vec<String> {
    let mut flags = Vec::new();
    for name in keys!["secure-port", "client-port", "insecure-port"] {
        let Some(port) = values.get(name) else { continue };
        if port != "0" && kept.get(name) != Some(port) {
            flags.push(name.flag(port));
            values.take(name);
        }
    }
    flags
}

/// Stages the lineage of the directory `path`, and takes the ports of the backup's directory out of `record` if that
/// one is still on this host.
pub fn separate(unpacked: &Unpacked, path: &Path, record: &mut Record) -> anyhow::Result<()> {
    let Unpacked { manifest, data, .. } = unpacked;
    let source = Original::at(manifest.data_dir.clone(), data)
        .filter(|source| !files::is_same(&source.path, path));
    let mut ancestors = manifest.copied_from.clone();
    if let Some(source) = &source {
        ancestors.insert(0, source.path.clone());
    }
    // An original stays one, also with the backup of its copy.
    let has_cluster =
        data_dir::identity(path).is_some_and(|own| Some(own) == data_dir::identity(data));
    if !has_cluster && ancestors != lineage::read(path) {
        lineage::write(data, &ancestors)?;
    }
    let Some(source) = source.filter(|source| source.is_on_this_host) else { return Ok(()) };
    let present = Recorded::read(path).ok().flatten().filter(|_| has_cluster);
    let mut kept = present.unwrap_or_default().record.values;
    // A start in the background takes an automatic port only once the original has gone.
    if let Some(port) = record.values.get(SECURE_PORT)
        && manifest.has_automatic_port
        && !has_cluster
    {
        kept.set(SECURE_PORT, Kind::Plain, port);
    }
    let flags = take_fixed_ports(&mut record.values, &kept);
    if !flags.is_empty() {
        eprintln!(
            "note: the restored settings lack {}, where clients expect {}",
            flags.join(" "),
            source.path.display()
        );
    }
    Ok(())
}

/// Tells how the restored directory `path` can take the place of its original.
pub fn advise(path: &Path, record: &Record) {
    let originals = lineage::originals(path);
    let Some(original) = originals.iter().rfind(|original| original.is_on_this_host) else {
        return;
    };
    if record.values.get(SECURE_PORT) == Some(original.port.to_string().as_str()) {
        return;
    }
    let is_default = record.role == Role::Server && original.port == API_PORT;
    let alternative = if is_default { ", or move that directory away first" } else { "" };
    eprintln!("note: {}{alternative}", original.advice());
}
