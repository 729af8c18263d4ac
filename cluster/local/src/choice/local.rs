//! The clusters of this host and user, and the places of their files.

use std::fmt;
use std::path::{Path, PathBuf};

use super::context::{self, Context};
use crate::login::Kubeconfigs;
use crate::service::unit::Service;
use crate::{data_dir, files, quote, sudo};

/// Name of the cluster of `coracle up`, and of its context.
pub const DEFAULT_NAME: &str = "coracle";
/// As a label of DNS; kind warns above 50.
const MAX_NAME_BYTES: usize = 63;
const SETTINGS: &str = "cluster.json";
const CLUSTERS: &str = "coracle-clusters";
const DATA: &str = "data";

/// Parser of a cluster's name, for clap.
pub fn parse_name(text: &str) -> Result<String, String> {
    let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.');
    let is_valid = (1..=MAX_NAME_BYTES).contains(&text.len())
        && text.bytes().all(is_allowed)
        && !text.starts_with('.');
    let rule = format!(
        "a name has up to {MAX_NAME_BYTES} lower-case letters, digits, dashes and inner dots"
    );
    is_valid.then(|| text.to_owned()).ok_or(rule)
}

/// A cluster on this host, or the place for one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalCluster {
    /// `None` for a directory that only `--data-dir` reaches.
    pub name: Option<String>,
    /// Absolute.
    pub data_dir: PathBuf,
    /// The usual name of its context in a user's kubeconfig: `coracle` or `coracle-NAME`.
    pub context: String,
    /// The output of its process, if that runs in the background.
    pub log: PathBuf,
}

impl LocalCluster {
    /// True once it has been started or restored.
    pub fn exists(&self) -> bool {
        data_dir::exists(&self.data_dir)
    }

    /// True while it has a process, which may still be starting.
    pub fn is_running(&self) -> bool {
        data_dir::holder(&self.data_dir).is_some()
    }

    /// The administrator's kubeconfig.
    pub fn kubeconfig(&self) -> PathBuf {
        self.data_dir.join(data_dir::KUBECONFIG)
    }

    /// The flag that chooses it, for messages.
    pub fn flag(&self) -> String {
        match &self.name {
            Some(name) => format!("--cluster {name}"),
            None => format!("--data-dir {}", quote(&self.data_dir.to_string_lossy())),
        }
    }

    /// The command that starts it again with its settings, for messages.
    pub fn start_command(&self) -> String {
        if let Some(service) = Service::of_directory(&self.data_dir) {
            return service.unit.command("start");
        }
        let sudo = if sudo::SudoUser::of_process().is_some() { "sudo " } else { "" };
        let directory = quote(&self.data_dir.to_string_lossy());
        if data_dir::is_agent(&self.data_dir) {
            format!("{sudo}coracle agent --data-dir {directory}  # with the flags that it had")
        } else if data_dir::is_server(&self.data_dir) {
            format!("{sudo}coracle server --data-dir {directory}  # with the flags that it had")
        } else {
            format!("{sudo}coracle start {}", self.flag())
        }
    }

    /// The sentence with which all commands tell that it is stopped. `None` while it runs.
    pub fn stopped_message(&self) -> Option<String> {
        let message = || format!("{self} is stopped; `{}` starts it", self.start_command());
        (!self.is_running()).then(message)
    }

    /// As [`Self::require_running`], for a command that goes through a context. That of a stopped server may name an
    /// address at which the other servers answer.
    pub fn require_api(&self) -> anyhow::Result<()> {
        if data_dir::is_server(&self.data_dir)
            && data_dir::lineage::has_other_servers(&self.data_dir)
        {
            return Ok(());
        }
        self.require_running()
    }

    pub fn require_running(&self) -> anyhow::Result<()> {
        self.stopped_message().map_or(Ok(()), |message| Err(anyhow::Error::msg(message)))
    }

    /// The start of the command that changes its flags, for messages.
    pub fn set_command(&self) -> String {
        format!("coracle cluster set {}", self.name.clone().unwrap_or_else(|| self.flag()))
    }
}

impl fmt::Display for LocalCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(f, "cluster {name} in {}", self.data_dir.display()),
            None => write!(f, "the cluster in {}", self.data_dir.display()),
        }
    }
}

/// The directories in which clusters have names.
#[derive(Clone, Debug)]
pub struct Places {
    /// Data directory of `coracle up`.
    pub default_data_dir: PathBuf,
    /// Has a directory for each named cluster, with `cluster.json`, `data/` and `log`.
    pub clusters_dir: PathBuf,
}

impl Places {
    /// Those of a service.
    pub fn of_root() -> Self {
        let default_data_dir = PathBuf::from(data_dir::OF_ROOT);
        Self { clusters_dir: default_data_dir.with_file_name(CLUSTERS), default_data_dir }
    }

    /// Those of this user, with `$CORACLE_CLUSTERS_DIR` if it is set.
    pub fn of_user() -> anyhow::Result<Self> {
        Self::beside(&data_dir::default_path()?)
    }

    /// As [`Self::of_user`], for a user with this default data directory.
    pub fn beside(default_data_dir: &Path) -> anyhow::Result<Self> {
        let default_data_dir = std::path::absolute(default_data_dir)?;
        let clusters_dir = match super::flags::variable("CORACLE_CLUSTERS_DIR") {
            Some(given) => std::path::absolute(given)?,
            None => default_data_dir.with_file_name(CLUSTERS),
        };
        Ok(Self { default_data_dir, clusters_dir })
    }

    /// The cluster of `coracle up`, which need not exist. It has no name if a named cluster with a `data/`
    /// of its own is called `coracle`.
    pub fn of_up(&self) -> LocalCluster {
        let is_taken = self.clusters_dir.join(DEFAULT_NAME).join(DATA).is_dir();
        let name = (!is_taken).then(|| DEFAULT_NAME.to_owned());
        LocalCluster { name, ..unnamed(self.default_data_dir.clone()) }
    }

    /// The cluster of that name, which need not exist. The name has passed [`parse_name`].
    pub fn named(&self, name: &str) -> LocalCluster {
        let (up, directory) = (self.of_up(), self.clusters_dir.join(name));
        if up.name.as_deref() == Some(name) {
            return up;
        }
        LocalCluster {
            name: Some(name.to_owned()),
            data_dir: directory.join(DATA),
            context: format!("{DEFAULT_NAME}-{name}"),
            log: directory.join("log"),
        }
    }

    /// The clusters that exist: that of `coracle up`, then the others by name.
    pub fn list(&self) -> anyhow::Result<Vec<LocalCluster>> {
        let up = self.of_up();
        let names = files::names(&self.clusters_dir)?.into_iter();
        let names = names.filter(|name| self.clusters_dir.join(name).join(SETTINGS).exists());
        let named = names.map(|name| self.named(&name)).filter(|cluster| *cluster != up);
        Ok(up.exists().then(|| up.clone()).into_iter().chain(named).collect())
    }

    /// The cluster of a data directory, with its name if it has one.
    pub fn at(&self, path: &Path) -> anyhow::Result<LocalCluster> {
        let path = std::path::absolute(path)?;
        let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let wanted = real(&path);
        let name = wanted.parent().and_then(Path::file_name).and_then(|name| name.to_str());
        let known = [Some(self.of_up()), name.map(|name| self.named(name))];
        let found = known.into_iter().flatten().find(|known| real(&known.data_dir) == wanted);
        Ok(found.unwrap_or_else(|| unnamed(path)))
    }

    /// The cluster at which kubectl's current context points, if it is one of this host.
    pub fn of_current_context(&self) -> anyhow::Result<Option<LocalCluster>> {
        self.of_kubeconfigs(&context::kubeconfigs())
    }

    pub(super) fn of_kubeconfigs(&self, paths: &[PathBuf]) -> anyhow::Result<Option<LocalCluster>> {
        let configs = Kubeconfigs::peek(paths);
        configs.current_context().map_or(Ok(None), |name| self.of_context(&configs, name))
    }

    /// The cluster of this host at which a context points. Server and authority decide, since it can have any name.
    pub fn of_context(
        &self,
        configs: &Kubeconfigs,
        name: &str,
    ) -> anyhow::Result<Option<LocalCluster>> {
        let Some(context) = Context::named(configs, name) else { return Ok(None) };
        let paths = configs.paths();
        let beside = paths.iter().map(|path| files::parent(path));
        let hinted =
            beside.chain(context.data_dir.as_deref()).filter(|path| data_dir::exists(path));
        let mut clusters = hinted.map(|path| self.at(path)).collect::<anyhow::Result<Vec<_>>>()?;
        clusters.extend(self.list()?);
        clusters.retain(|cluster| {
            let own = Context::current(&Kubeconfigs::peek(&[cluster.kubeconfig()]));
            own.is_some_and(|own| own.matches(&context))
        });
        // A restored copy has the authority of its original, and may have had its port.
        Ok(clusters.into_iter().min_by_key(|cluster| !cluster.is_running()))
    }
}

/// Also serves a user without a home directory, who has no [`Places`].
pub(super) fn unnamed(data_dir: PathBuf) -> LocalCluster {
    let log = data_dir.join("coracle.log");
    LocalCluster { name: None, data_dir, context: DEFAULT_NAME.to_owned(), log }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use data_encoding::BASE64;

    use super::*;

    fn places(root: &Path) -> Places {
        Places { default_data_dir: root.join("up"), clusters_dir: root.join("named") }
    }

    fn kubeconfig(context: &str, port: u16, authority: &str) -> String {
        let authority = BASE64.encode(authority.as_bytes());
        format!(
            "current-context: {context}\ncontexts: [{{name: {context}, context: {{cluster: c}}}}]\n\
             clusters: [{{name: c, cluster: {{server: 'https://127.0.0.1:{port}', \
             certificate-authority-data: '{authority}'}}}}]\n"
        )
    }

    fn create(path: &Path, port: u16, authority: &str) -> anyhow::Result<()> {
        fs::create_dir_all(path)?;
        fs::write(path.join(data_dir::FORMAT), "coracle data directory")?;
        fs::write(path.join(data_dir::KUBECONFIG), kubeconfig("coracle", port, authority))?;
        Ok(fs::write(path.with_file_name(SETTINGS), "{}")?)
    }

    #[test]
    fn a_name_over_the_limit_is_refused_for_a_cluster() {
        assert!(parse_name(&"n".repeat(63)).is_ok() && parse_name("k8s-1.37").is_ok());
        for name in ["n".repeat(64).as_str(), "", "..", "a/b"] {
            assert!(parse_name(name).is_err_and(|error| error.contains("up to 63")), "{name}");
        }
    }

    #[test]
    fn the_cluster_of_up_is_called_coracle_unless_another_is() -> anyhow::Result<()> {
        let root = tempfile::tempdir()?;
        let places = places(root.path());
        assert!(places.list()?.is_empty());
        create(&places.default_data_dir, 1, "a")?;
        create(&places.named("dev").data_dir, 2, "b")?;
        assert_eq!(places.list()?, [places.named("coracle"), places.named("dev")]);
        assert_eq!(places.named("coracle").log, root.path().join("up/coracle.log"));
        assert_eq!(places.at(&root.path().join("up/../named/dev/data/"))?, places.named("dev"));

        create(&root.path().join("named/coracle/data"), 3, "c")?;
        assert_eq!(places.of_up().name, None);
        assert_eq!(places.named("coracle").log, root.path().join("named/coracle/log"));
        assert_eq!(places.list()?.len(), 3);
        Ok(())
    }

    #[test]
    fn a_context_is_matched_by_server_and_authority() -> anyhow::Result<()> {
        let root = tempfile::tempdir()?;
        let (places, file) = (places(root.path()), root.path().join("config"));
        create(&places.default_data_dir, 1, "a")?;
        create(&places.named("dev").data_dir, 2, "b")?;
        for (context, port, authority, expected) in [
            ("kind-dev", 2, "b", Some("dev")),
            ("coracle-dev", 1, "a", Some("coracle")),
            ("coracle-dev", 2, "a", None),
            ("coracle-dev", 3, "b", None),
        ] {
            fs::write(&file, kubeconfig(context, port, authority))?;
            let found = places.of_kubeconfigs(&[root.path().join("missing"), file.clone()])?;
            assert_eq!(found, expected.map(|name| places.named(name)), "{context} {port}");
        }
        let other = unnamed(root.path().join("other"));
        create(&other.data_dir, 4, "d")?;
        assert_eq!(places.of_kubeconfigs(&[other.kubeconfig(), file])?, Some(other));
        Ok(())
    }
}
