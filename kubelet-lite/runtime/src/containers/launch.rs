//! `launch.json`: the shim's part in a start, beside the OCI configuration, which is adapted to it.
//!
//! libcontainer sets no id mappings on single mounts, and one propagation for a whole tree of them. Root of a
//! user namespace cannot enter the data directory. So the shim prepares such sources on a stage, in a mount
//! namespace that lasts for the start only. The host never sees these mounts: no crash leaves one.
//!
//! A volume inside another one is mounted there too, and libcontainer gets the outer one only: it would
//! follow a link that another container has just put in the way.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::capability::Capabilities;
use super::directory::{SandboxDirectory, SandboxRecord, read, save};
use super::protocol::NESTING_SHIM;
use runtime_contract::{IdRange, Mount, Propagation};

const FILE: &str = "launch.json";
/// Covered by the stage: a mount point of every host that all users reach and no start needs.
pub(crate) const STAGE: &str = "/dev/pts";
/// Place of a volume for `/dev` until libcontainer has filled the usual one.
pub(crate) const DEFERRED_DEV: &str = "/dev/.volume";

const READ_ONLY: u64 = 1;
/// Mount options with their `MOUNT_ATTR_*`.
const ATTRIBUTES: [(&str, u64); 5] =
    [("rw", 0), ("ro", READ_ONLY), ("nosuid", 2), ("nodev", 4), ("noexec", 8)];

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Launch {
    /// An OCI runtime, in place of libcontainer.
    pub program: Option<PathBuf>,
    /// Its `PATH`, in which a wrapper such as NVIDIA's finds runc and its hooks.
    #[serde(default)]
    pub search_path: Option<String>,
    /// Ids and file of the pod's user namespace.
    pub users: Option<(IdRange, PathBuf)>,
    pub staged: Vec<Staged>,
    pub defers_dev: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Staged {
    pub source: PathBuf,
    pub target: PathBuf,
    pub propagation: Propagation,
    pub maps_ids: bool,
    /// `MOUNT_ATTR_*`. Set outside of the user namespace, so that its root cannot undo them.
    pub attributes: u64,
    /// True if the mounts below the source are read-only too, but not the volumes that are put there.
    #[serde(default)]
    pub recursive_readonly: bool,
    /// The path in the container, for errors.
    #[serde(default)]
    pub destination: PathBuf,
}

impl Launch {
    /// Changes `config` to match.
    pub(crate) fn plan(
        config: &mut Value,
        pod: &SandboxRecord,
        directory: &SandboxDirectory,
        capabilities: &Capabilities,
    ) -> Self {
        let users = pod.users.map(|ids| (ids, directory.user_namespace()));
        let mut launch = Self { program: pod.program.clone(), users, ..Self::default() };
        let rootfs = path_of(&config["root"]["path"]);
        if let Some((ids, file)) = &launch.users {
            join_user_namespace(&mut config["linux"], *ids, file);
            launch.stage(&mut config["root"]["path"], Propagation::None, false);
        }
        let widest = binds(config).map(|mount| propagation(mount)).max().unwrap_or_default();
        let holders = holders(config);
        // Other OCI runtimes guard their mounts themselves.
        let nests = pod.program.is_none()
            && pod.shim_version >= NESTING_SHIM
            && holders.iter().any(Option::is_some);
        let first = launch.staged.len();
        if pod.users.is_some() || widest != Propagation::None || nests {
            for (mount, holder) in binds(config).zip(holders) {
                let (source, propagation) = (path_of(&mount["source"]), propagation(mount));
                // libcontainer would also give it to the volumes inside this one.
                if pod.program.is_none() {
                    take_option(mount, option(propagation));
                }
                // The volumes of an image lie beside its root, with mapped ids already.
                let keeps_ids = source.starts_with(base::file::parent(&rootfs))
                    || source == directory.shm()
                    || (source.starts_with("/dev") && !source.starts_with("/dev/shm"));
                // Only a user namespace locks them. Elsewhere crun clears those that are not options.
                let attributes =
                    if pod.users.is_some() || nests { take_attributes(mount) } else { 0 };
                let inside = holder
                    .filter(|_| nests)
                    .map(|(outer, below)| launch.staged[first + outer].target.join(below));
                let staged = launch.stage(&mut mount["source"], propagation, !keeps_ids);
                staged.attributes = attributes;
                staged.destination = path_of(&mount["destination"]);
                staged.recursive_readonly = nests && take_option(mount, "rro");
                if let Some(target) = inside {
                    staged.target = target;
                    *mount = Value::Null;
                }
            }
            if let Some(mounts) = config["mounts"].as_array_mut() {
                mounts.retain(|mount| !mount.is_null());
            }
        }
        // libcontainer takes the names without `r` as recursive, and that of an earlier shim knows no others.
        config["linux"]["rootfsPropagation"] = json!(&option(widest)[1..]);
        if pod.is_gvisor() {
            mark_for_gvisor(config, &pod.id);
        }
        if pod.program.is_some() {
            launch.search_path = Some(super::handler::search_path().to_string_lossy().into_owned());
            let names: Vec<String> =
                capabilities.iter().map(|name| format!("CAP_{name}")).collect();
            config["process"]["capabilities"] =
                json!({"bounding": names, "effective": names, "permitted": names});
            config["linux"]["rootfsPropagation"] = json!(option(widest));
        } else {
            launch.defers_dev = defer_dev(config);
        }
        launch
    }

    fn stage(&mut self, path: &mut Value, propagation: Propagation, maps_ids: bool) -> &mut Staged {
        let target = Path::new(STAGE).join(self.staged.len().to_string());
        let source = path_of(&std::mem::replace(path, json!(target)));
        self.staged.push(Staged {
            source,
            target,
            propagation,
            maps_ids,
            attributes: 0,
            recursive_readonly: false,
            destination: PathBuf::from("/"),
        });
        self.staged.last_mut().expect("just pushed")
    }

    /// The bind mounts of a `config` that [`Self::plan`] has changed, with their sources on the host.
    pub(crate) fn volumes(&self, mut config: Value) -> Vec<Mount> {
        let listed: Vec<Mount> = binds(&mut config)
            .map(|mount| Mount {
                readonly: has_option(mount, "ro"),
                recursive_readonly: has_option(mount, "rro"),
                propagation: propagation(mount),
                ..Mount::bind(path_of(&mount["source"]), path_of(&mount["destination"]))
            })
            .collect();
        if self.staged.is_empty() {
            return listed;
        }
        let volumes = self.staged.iter().filter(|staged| staged.destination != Path::new("/"));
        let describe = |staged: &Staged| {
            let own = listed.iter().find(|mount| mount.host_path == staged.target);
            Mount {
                readonly: staged.attributes & READ_ONLY != 0 || own.is_some_and(|own| own.readonly),
                recursive_readonly: staged.recursive_readonly
                    || own.is_some_and(|own| own.recursive_readonly),
                propagation: staged.propagation,
                ..Mount::bind(&staged.source, &staged.destination)
            }
        };
        volumes.map(describe).collect()
    }

    pub(crate) fn save(&self, bundle: &Path) -> io::Result<()> {
        save(&bundle.join(FILE), self)
    }

    /// A runtime of an earlier version writes no file.
    pub(crate) fn load(bundle: &Path) -> Result<Self, String> {
        let launch =
            read::<Self>(&bundle.join(FILE)).map_err(|error| format!("{FILE}: {error}"))?;
        Ok(launch.unwrap_or_default())
    }
}

/// The mount option for a kind of propagation.
pub(crate) fn option(propagation: Propagation) -> &'static str {
    match propagation {
        Propagation::None => "rprivate",
        Propagation::HostToContainer => "rslave",
        Propagation::Bidirectional => "rshared",
    }
}

/// Removes the options: runc would remount for them, which a user namespace may refuse.
fn take_attributes(mount: &mut Value) -> u64 {
    ATTRIBUTES.iter().filter(|(name, _)| take_option(mount, name)).map(|(_, bit)| bit).sum()
}

/// Removes an option. True if the mount had it.
fn take_option(mount: &mut Value, name: &str) -> bool {
    let had = has_option(mount, name);
    if let Some(options) = mount["options"].as_array_mut() {
        options.retain(|option| option.as_str() != Some(name));
    }
    had
}

/// For each bind mount whose target lies in an earlier one: that one's index among the bind mounts, and
/// the path within it. The targets have no links.
fn holders(config: &Value) -> Vec<Option<(usize, PathBuf)>> {
    let mut earlier: Vec<(PathBuf, Option<usize>)> = vec![];
    let mut holders = vec![];
    for mount in config["mounts"].as_array().into_iter().flatten() {
        let target = path_of(&mount["destination"]);
        let index = (mount["type"] == "bind").then_some(holders.len());
        if index.is_some() {
            let top = earlier.iter().rfind(|(at, _)| target.starts_with(at));
            holders.push(top.and_then(|(at, outer)| {
                Some(((*outer)?, target.strip_prefix(at).ok()?.to_owned()))
            }));
        }
        earlier.push((target, index));
    }
    holders
}

pub(crate) fn has_option(mount: &Value, name: &str) -> bool {
    mount["options"].as_array().is_some_and(|all| all.contains(&json!(name)))
}

fn propagation(mount: &Value) -> Propagation {
    let kinds = [Propagation::HostToContainer, Propagation::Bidirectional];
    kinds.into_iter().find(|kind| has_option(mount, option(*kind))).unwrap_or_default()
}

/// Adds containerd's annotations, by which gVisor puts a pod's containers into one sandbox.
fn mark_for_gvisor(config: &mut Value, sandbox_id: &str) {
    // Only the pause container sets the host name.
    let kind = if config["hostname"].is_string() { "sandbox" } else { "container" };
    config["annotations"]["io.kubernetes.cri.container-type"] = json!(kind);
    config["annotations"]["io.kubernetes.cri.sandbox-id"] = json!(sandbox_id);
}

fn join_user_namespace(linux: &mut Value, ids: IdRange, file: &Path) {
    for map in ["uidMappings", "gidMappings"] {
        linux[map] = json!([{"containerID": 0, "hostID": ids.first, "size": IdRange::LENGTH}]);
    }
    if let Some(namespaces) = linux["namespaces"].as_array_mut() {
        namespaces.push(json!({"type": "user", "path": file}));
    }
}

/// Moves a volume at `/dev`, with those below it, out of libcontainer's way. True if there is one.
fn defer_dev(config: &mut Value) -> bool {
    let mut found = false;
    for mount in binds(config) {
        let destination = path_of(&mount["destination"]);
        found |= destination == Path::new("/dev");
        if let (true, Ok(below)) = (found, destination.strip_prefix("/dev")) {
            mount["destination"] = json!(Path::new(DEFERRED_DEV).join(below));
        }
    }
    found
}

fn binds(config: &mut Value) -> impl Iterator<Item = &mut Value> {
    config["mounts"].as_array_mut().into_iter().flatten().filter(|mount| mount["type"] == "bind")
}

fn path_of(value: &Value) -> PathBuf {
    value.as_str().unwrap_or_default().into()
}
