//! The flags of `coracle test-cluster`.

use std::ffi::OsString;
use std::path::PathBuf;

/// The parts that run beside the API server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// None.
    Api,
    /// The garbage collector and the namespace controller.
    Cleanup,
    /// All controllers, the scheduler and hollow nodes.
    Cluster,
}

/// The flags of `coracle test-cluster`, by their names.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub crds: Vec<PathBuf>,
    pub apply: Vec<PathBuf>,
    pub nodes: Option<u32>,
    pub level: Option<Level>,
    pub rules: Option<PathBuf>,
    /// A file of [`Cluster::save`](crate::Cluster::save): the flag `--from`.
    pub state: Option<PathBuf>,
    pub clock_start: Option<String>,
    pub controller_account: Option<String>,
    /// Further flags, passed as they are.
    pub flags: Vec<OsString>,
    /// The program; by default the one that `CORACLE` names, else the one in `PATH`.
    pub binary: Option<PathBuf>,
}

impl Options {
    pub(crate) fn find_binary(&self) -> PathBuf {
        let named = std::env::var_os("CORACLE").filter(|path| !path.is_empty());
        self.binary.clone().or(named.map(PathBuf::from)).unwrap_or_else(|| "coracle".into())
    }

    pub(crate) fn into_arguments(self) -> Vec<OsString> {
        let level = self.level.map(|level| match level {
            Level::Api => "api",
            Level::Cleanup => "cleanup",
            Level::Cluster => "cluster",
        });
        [
            flag("crds", self.crds),
            flag("apply", self.apply),
            flag("nodes", self.nodes.map(|count| count.to_string())),
            flag("level", level),
            flag("rules", self.rules),
            flag("from", self.state),
            flag("clock-start", self.clock_start),
            flag("controller-account", self.controller_account),
            self.flags,
        ]
        .concat()
    }
}

fn flag<T: Into<OsString>>(name: &str, values: impl IntoIterator<Item = T>) -> Vec<OsString> {
    let with_name = |value: T| {
        let mut argument = OsString::from(format!("--{name}="));
        argument.push::<OsString>(value.into());
        argument
    };
    values.into_iter().map(with_name).collect()
}
