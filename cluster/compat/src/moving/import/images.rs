//! The images of a stopped containerd, read from its files. Those that were only imported exist nowhere else.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use anyhow::Context;
use container_runtime::image::Store;
use serde_json::{Value, json};

const METADATA: &str = "io.containerd.metadata.v1.bolt/meta.db";
const CONTENT: &str = "io.containerd.content.v1.content/blobs/sha256";
/// The images of the programs that Coracle replaces.
const NEEDLESS: [&str; 12] = [
    "coredns",
    "etcd",
    "flannel",
    "flannel-cni-plugin",
    "klipper-lb",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-proxy",
    "kube-scheduler",
    "mirrored-coredns-coredns",
    "mirrored-pause",
    "pause",
];

#[derive(Default)]
pub struct Images {
    content: PathBuf,
    /// The media type and the names of each, by its digest.
    all: BTreeMap<String, (String, Vec<String>)>,
}

impl Images {
    /// `used` are the images of pods that stay.
    pub fn list(directory: &Path, used: &BTreeSet<String>) -> anyhow::Result<Self> {
        let (file, mut all) = (directory.join(METADATA), BTreeMap::<_, (_, Vec<_>)>::new());
        let entries = match store::read_bolt_bucket(&file, &["v1", "k8s.io", "images"]) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                return Ok(Self::default());
            }
            read => read.with_context(|| {
                format!("cannot read {}; --no-images goes on without", file.display())
            })?,
        };
        for (path, digest) in &entries {
            let [name, _, _] = &path[..] else { continue };
            let last = name
                .rsplit('/')
                .next()
                .unwrap_or(name)
                .split([':', '@'])
                .next()
                .unwrap_or_default();
            let is_wanted = !name.starts_with("sha256:")
                && (!NEEDLESS.contains(&last)
                    || used.iter().any(|image| name.ends_with(image.as_str())));
            if is_wanted && path[1..] == ["target", "digest"] {
                let kind = entries
                    .get(&[name, "target", "mediatype"].map(str::to_owned)[..])
                    .cloned()
                    .unwrap_or_default();
                let entry = all
                    .entry(String::from_utf8_lossy(digest).into_owned())
                    .or_insert((String::from_utf8(kind)?, Vec::new()));
                entry.1.push(name.clone());
            }
        }
        Ok(Self { content: directory.join(CONTENT), all })
    }

    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Returns the names of those whose layers containerd has discarded, with the reasons.
    pub fn copy_into(&self, store: &Store) -> anyhow::Result<Vec<(String, String)>> {
        let mut missed = Vec::new();
        for (digest, (kind, names)) in &self.all {
            let (reader, writer) = std::io::pipe()?;
            let imported = std::thread::scope(|scope| {
                // A failure of the writer shows as an incomplete archive.
                scope.spawn(|| self.write_layout(digest, kind, names, writer));
                store.import_from(
                    File::from(OwnedFd::from(reader)),
                    Path::new("containerd"),
                    |_| {},
                )
            });
            match imported.map_err(anyhow::Error::from) {
                Err(error) if local::reserve::is_disk_full(&error) => {
                    return Err(
                        error.context("cannot copy the images; --no-images goes on without")
                    );
                }
                Err(error) => missed.push((names[0].clone(), format!("{error:#}"))),
                Ok(_) => {}
            }
        }
        Ok(missed)
    }

    fn blob(&self, digest: &str) -> Option<(String, PathBuf)> {
        let hex = digest
            .strip_prefix("sha256:")
            .filter(|hex| hex.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
        Some((format!("blobs/sha256/{hex}"), self.content.join(hex)))
            .filter(|(_, file)| file.is_file())
    }

    /// An OCI layout with every blob of the image that is there.
    fn write_layout(
        &self,
        digest: &str,
        kind: &str,
        names: &[String],
        to: impl Write,
    ) -> anyhow::Result<()> {
        let size = self.blob(digest).context("it has no manifest")?.1.metadata()?.len();
        let named = |name| json!({"mediaType": kind, "digest": digest, "size": size, "annotations": {"io.containerd.image.name": name}});
        let index =
            json!({"schemaVersion": 2, "manifests": Value::from_iter(names.iter().map(named))})
                .to_string();
        let (mut archive, mut header) = (tar::Builder::new(to), tar::Header::new_gnu());
        archive.sparse(false);
        header.set_size(index.len() as u64);
        archive.append_data(&mut header, "index.json", index.as_bytes())?;
        let (mut pending, mut written) = (vec![(digest.to_owned(), true)], BTreeSet::new());
        while let Some((digest, is_manifest)) = pending.pop() {
            let Some((name, file)) = self.blob(&digest).filter(|_| written.insert(digest.clone()))
            else {
                continue;
            };
            archive.append_path_with_name(&file, name)?;
            if is_manifest {
                let document: Value = local::files::read_json(&file)?;
                let list = |field| objects::fields::items(&document, field).iter();
                let all = list("manifests")
                    .map(|one| (one, true))
                    .chain(list("layers").chain([&document["config"]]).map(|one| (one, false)));
                pending.extend(all.filter_map(|(one, is_manifest)| {
                    Some((one["digest"].as_str()?.to_owned(), is_manifest))
                }));
            }
        }
        Ok(archive.finish()?)
    }
}
