//! What a rollback of the store undoes.

use std::path::Path;

use base::order::CollectOrdered;
use local::output::printable;
use local::{data_dir, files};
use store::snapshot::{Contents, SnapshotFormat};

use crate::backup::snapshot::{self, Accept};

const REGISTRY: &str = "/registry/";
/// Names in each list.
const MAX_NAMES: usize = 10;
/// Folders of the store that the cluster rewrites by itself.
const ROUTINE: [&str; 8] = [
    "allocations/",
    "coracle/",
    "endpointslices/",
    "events/",
    "leases/",
    "masterleases/",
    "ranges/",
    "services/endpoints/",
];

/// Compares the snapshot `saved` with the present store of `path`. Returns lines for the user.
pub fn since(saved: &Path, path: &Path) -> anyhow::Result<Vec<String>> {
    // The new release may hang in its start, which is a reason for a rollback.
    let is_starting = data_dir::holder(path).is_some() && data_dir::running(path).is_none();
    anyhow::ensure!(!is_starting, "the server is not ready");
    let scratch = files::scratch()?;
    let file = scratch.path().join("store.db");
    snapshot::take(path, &file, SnapshotFormat::Coracle, Accept::Any)?;
    Ok(describe(&Contents::read(saved, scratch.path())?, &Contents::read(&file, scratch.path())?))
}

fn describe(saved: &Contents, present: &Contents) -> Vec<String> {
    let all = saved.below(REGISTRY.as_bytes()).chain(present.below(REGISTRY.as_bytes()));
    let keys = all.map(|stored| &stored.key).collect_set();
    let mut created = Vec::new();
    let mut changed = Vec::new();
    let mut deleted = Vec::new();
    for key in keys {
        let name = printable(&String::from_utf8_lossy(&key[REGISTRY.len()..]));
        if ROUTINE.iter().any(|folder| name.starts_with(folder)) {
            continue;
        }
        let name = as_resource(name);
        match (saved.get(key), present.get(key)) {
            (None, _) => created.push(name),
            (_, None) => deleted.push(name),
            (Some(old), Some(new)) if old.mod_revision != new.mod_revision => changed.push(name),
            (Some(_), Some(_)) => {}
        }
    }
    let lists = [
        ("created since, and will be lost", created),
        ("changed since, and will be reverted", changed),
        ("deleted since, and will return", deleted),
    ];
    lists.map(|(fate, names)| format!("{fate}: {}", shorten(&names))).into()
}

/// Two resources have other names in the store than in kubectl.
fn as_resource(name: String) -> String {
    let renamed = [("minions/", "nodes/"), ("services/specs/", "services/")]
        .iter()
        .find_map(|(folder, resource)| Some(format!("{resource}{}", name.strip_prefix(folder)?)));
    renamed.unwrap_or(name)
}

fn shorten(names: &[String]) -> String {
    match names.len() {
        0 => "nothing".to_owned(),
        1..=MAX_NAMES => names.join(", "),
        count => format!("{}, and {} more", names[..MAX_NAMES].join(", "), count - MAX_NAMES),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_listed_by_their_fate() -> anyhow::Result<()> {
        let scratch = tempfile::tempdir()?;
        let store = |names: &str| {
            let mut contents = Contents::new(scratch.path());
            for name in names.split(' ') {
                contents.put(format!("{REGISTRY}{name}").into(), "{}".into());
            }
            contents
        };
        let saved = store("pods/a/same minions/one pods/a/gone");
        let present = store("pods/a/same events/a/b minions/one secrets/a/new");
        let expected = [
            "created since, and will be lost: secrets/a/new",
            "changed since, and will be reverted: nodes/one",
            "deleted since, and will return: pods/a/gone",
        ];
        assert_eq!(describe(&saved, &present), expected);
        Ok(())
    }
}
