//! Files that a Corefile names.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use base::order::Order;

use crate::sync::lock;

pub const RESOLV_CONF: &str = base::resolv_conf::PATH;
pub const HOSTS: &str = "/etc/hosts";
/// Mount point of the ConfigMap in CoreDNS's pods.
const MOUNT: &str = "/etc/coredns/";
/// The folder below it in which k3s and AKS mount the ConfigMap `coredns-custom`.
pub const CUSTOM: &str = "custom/";
/// The key in which k3s keeps the names of its nodes, and which its Corefile reads.
pub const NODE_HOSTS: &str = "NodeHosts";

#[derive(Clone, Debug)]
pub enum Files {
    Host,
    /// Keys of a ConfigMap. The right to edit it is no right to read the host's files, except the two
    /// that any pod may have.
    ConfigMap {
        keys: Arc<BTreeMap<String, String>>,
        /// The file that stands for [`RESOLV_CONF`], as the kubelet's `--resolv-conf` does in CoreDNS's pods.
        resolv_conf: Option<PathBuf>,
    },
}

impl Files {
    pub fn read(&self, path: &str) -> Result<String, String> {
        let is_resolver_file = [RESOLV_CONF, HOSTS].contains(&path);
        match self {
            Self::ConfigMap { keys, .. } if !is_resolver_file => {
                keys.get(key(path)).cloned().ok_or_else(|| {
                    format!("there is no file {path:?}: add a key to the ConfigMap and name it {MOUNT}KEY")
                })
            }
            // A host without a network may lack them; the cluster's names must resolve there too.
            Self::ConfigMap { .. } | Self::Host if is_resolver_file => {
                let file = self.on_host(path);
                base::system_file::read_optional(file)
                    .map_err(|error| format!("cannot read {}: {error}", file.display()))
            }
            Self::ConfigMap { .. } | Self::Host => {
                base::textfile::read(Path::new(path)).map_err(|error| base::error::chain(&error))
            }
        }
    }

    fn on_host<'a>(&'a self, path: &'a str) -> &'a Path {
        match self {
            Self::ConfigMap { resolv_conf: Some(file), .. } if path == RESOLV_CONF => {
                file.as_path()
            }
            Self::ConfigMap { .. } | Self::Host => Path::new(path),
        }
    }

    /// The files that a name with `*` or `?` stands for, sorted. A path without these stands for itself.
    pub fn matching(&self, pattern: &Path) -> Vec<String> {
        let pattern = pattern.to_string_lossy();
        let (folder, name) = split(&pattern);
        if !name.contains(['*', '?']) {
            return vec![pattern.to_string()];
        }
        let mut paths: Vec<String> = match self {
            Self::ConfigMap { keys, .. } => {
                keys.keys().filter(|path| split(path).0 == key(folder)).cloned().collect()
            }
            Self::Host => {
                let entries = std::fs::read_dir(Path::new(".").join(folder)).into_iter().flatten();
                let files = entries.flatten().filter(|entry| entry.path().is_file());
                files
                    .map(|file| format!("{folder}{}", file.file_name().to_string_lossy()))
                    .collect()
            }
        };
        let expression = regex::escape(name).replace(r"\*", ".*").replace(r"\?", ".");
        let expression = regex::Regex::new(&format!("^{expression}$"));
        paths.retain(|path| expression.as_ref().is_ok_and(|name| name.is_match(split(path).1)));
        paths.order();
        paths
    }
}

fn key(path: &str) -> &str {
    path.strip_prefix(MOUNT).unwrap_or(path).trim_start_matches("./")
}

/// The folder with its slash, and the name.
fn split(path: &str) -> (&str, &str) {
    path.split_at(path.rfind('/').map_or(0, |slash| slash + 1))
}

type Parse<T> = Box<dyn Fn(&str) -> Result<T, String> + Send + Sync>;

/// The content of a file that may change. Queries trigger the check, so an idle server has no timer.
pub struct Followed<T> {
    files: Files,
    path: String,
    /// Least time between checks; zero for none.
    interval: Duration,
    parse: Parse<T>,
    state: Mutex<State<T>>,
}

struct State<T> {
    checked: Instant,
    hash: u64,
    value: Arc<T>,
}

impl<T> Followed<T> {
    pub fn open(
        files: &Files,
        path: &str,
        interval: Duration,
        parse: Parse<T>,
    ) -> Result<Self, String> {
        let text = files.read(path)?;
        let value = Arc::new(parse(&text).map_err(|reason| format!("{path}: {reason}"))?);
        let state = Mutex::new(State { checked: Instant::now(), hash: hash(&text), value });
        Ok(Self { files: files.clone(), path: path.to_owned(), interval, parse, state })
    }

    /// The last content without a fault.
    pub fn current(&self, now: Instant) -> Arc<T> {
        let mut state = lock(&self.state);
        if !self.interval.is_zero() && now >= state.checked + self.interval {
            state.checked = now;
            if let Err(reason) = self.refresh(&mut state) {
                tracing::error!("{}: {reason}; its former content stays in force", self.path);
            }
        }
        state.value.clone()
    }

    fn refresh(&self, state: &mut State<T>) -> Result<(), String> {
        let text = self.files.read(&self.path)?;
        if std::mem::replace(&mut state.hash, hash(&text)) != state.hash {
            state.value = Arc::new((self.parse)(&text)?);
        }
        Ok(())
    }
}

fn hash(text: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(text.as_bytes());
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_taken_up_after_the_interval_unless_it_is_faulty() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let path = file.path().to_str().expect("UTF-8");
        std::fs::write(path, "1").expect("writable");
        let hour = Duration::from_secs(3600);
        let parse = Box::new(|text: &str| text.parse::<u8>().map_err(|error| error.to_string()));
        let followed = Followed::open(&Files::Host, path, hour, parse).expect("a number");
        for (text, hours, value) in [("2", 0, 1), ("2", 1, 2), ("x", 2, 2), ("3", 3, 3)] {
            std::fs::write(path, text).expect("writable");
            assert_eq!(*followed.current(Instant::now() + hour * hours), value);
        }
    }

    #[test]
    fn a_config_map_reaches_the_nodes_resolver_file_only_by_the_usual_name() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let path = file.path().to_str().expect("UTF-8");
        std::fs::write(path, "nameserver 192.0.2.1").expect("writable");
        let files = Files::ConfigMap { keys: Arc::default(), resolv_conf: Some(path.into()) };
        assert_eq!(files.read(RESOLV_CONF).as_deref(), Ok("nameserver 192.0.2.1"));
        assert_eq!(files.read(HOSTS), Files::Host.read(HOSTS));
        assert!(files.read(path).is_err());
    }
}
