//! Keeps a cluster that is restored beside its original from inheriting that one's ports and addresses.

use std::path::Path;

use local::data_dir;
use local::data_dir::lineage::{self, Original};
use local::files;
use settings::declaration::Address;
use settings::kinds::Kind;
use settings::{Key, Record, Recorded, addresses, key};

use crate::backup::Unpacked;

const SECURE_PORT: Key = key!("secure-port");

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
    let Some(source) = source.filter(|source| source.is_on_this_host) else {
        if !has_cluster {
            note_announced(record);
        }
        return Ok(());
    };
    let present = Recorded::read(path).ok().flatten().filter(|_| has_cluster);
    let mut kept = present.unwrap_or_default().record.values;
    // A start in the background takes an automatic port only once the original has gone.
    if let Some(port) = record.values.get(SECURE_PORT)
        && manifest.has_automatic_port
        && !has_cluster
    {
        kept.set(SECURE_PORT, Kind::Plain, port);
    }
    let flags = addresses::take(&mut record.values, &kept).words();
    if !flags.is_empty() {
        eprintln!(
            "note: the restored settings lack {}, where clients expect {}; give them again to replace that cluster, \
             even if you remove its directory",
            flags.join(" "),
            source.path.display()
        );
    }
    Ok(())
}

/// This host cannot tell whether the original still runs on another.
fn note_announced(record: &Record) {
    let mut announced = record.values.clone();
    announced.retain(|name| name.address() == Some(Address::Announced));
    for flag in announced.words() {
        eprintln!(
            "warning: with {flag}, the restored cluster takes the traffic of its original in the same subnet; \
             leave that flag out unless the original has gone for good"
        );
    }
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
    eprintln!("note: {}", addresses::advice(original));
}
