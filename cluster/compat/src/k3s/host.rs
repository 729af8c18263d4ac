//! The files and the cluster that k3s's commands mean. kubectl's context has no say, as in k3s.

use std::path::{Path, PathBuf};

use anyhow::{anyhow, ensure};
use local::choice::{confinement, variable};
use local::data_dir;
use local::service::unit;
use settings::cluster_file::{config_text, k3s};
use settings::{Record, key};

pub fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// k3s's file of settings, if there is one for this user.
pub fn config() -> Option<PathBuf> {
    let usual = Path::new(k3s::CONFIG);
    let is_there = std::fs::File::open(usual).is_ok() || is_root() && k3s::has_only_folder(usual);
    variable("K3S_CONFIG_FILE").map(PathBuf::from).or(is_there.then(|| usual.to_owned()))
}

pub fn keys() -> anyhow::Result<k3s::Keys> {
    let variables = k3s::Keys::of_variables(|name| std::env::var(name).ok());
    let Some(file) = config() else { return Ok(variables) };
    let mut keys = k3s::Keys::of_file(&file, &config_text(&file)?)
        .map_err(|refusals| anyhow!("{refusals}"))?;
    keys.add_below(variables);
    Ok(keys)
}

/// Coracle's data directory for one of k3s.
pub fn within(directory: &Path) -> PathBuf {
    if data_dir::exists(directory) { directory.to_owned() } else { directory.join("coracle") }
}

/// The data directory of the host's node. `named` is k3s's directory on the command line.
pub fn data_directory(named: Option<&str>) -> anyhow::Result<PathBuf> {
    if named.is_none() {
        confinement::refuse_default("--data-dir")?;
    }
    let keys = keys()?;
    let directory = named.or(keys.get("data-dir")).map(Path::new);
    if let Some(path) = directory.map(within).filter(|path| data_dir::exists(path)) {
        return Ok(path);
    }
    let own = unit::directory_of_host().map_or_else(data_dir::default_path, Ok)?;
    if let Some(named) = named {
        ensure!(
            k3s_directory(&own) == Path::new(named),
            "--data-dir {named} has no cluster of Coracle"
        );
    }
    Ok(own)
}

/// k3s's directory for a data directory.
pub fn k3s_directory(data_dir: &Path) -> PathBuf {
    let record = Record::last_written(data_dir).unwrap_or_default();
    PathBuf::from(record.values.get(key!("k3s-dir")).unwrap_or(k3s::DATA_DIR))
}

/// The kubeconfig for `k3s kubectl`, unless the variable names one.
pub fn kubeconfig() -> Option<PathBuf> {
    let own = || Some(data_directory(None).ok()?.join(data_dir::KUBECONFIG));
    k3s_kubeconfig().or_else(|| own().filter(|path| !is_chosen_already() && path.exists()))
}

/// The kubeconfig at one of k3s's places, unless the variable names one.
pub fn k3s_kubeconfig() -> Option<PathBuf> {
    let rootless =
        std::env::home_dir().filter(|_| !is_root()).map(|home| home.join(k3s::ROOTLESS_KUBECONFIG));
    let mut places = rootless.into_iter().chain([k3s::KUBECONFIG.into()]);
    places.find(|path| !is_chosen_already() && path.exists())
}

fn is_chosen_already() -> bool {
    variable("KUBECONFIG").is_some() || variable(confinement::VARIABLE).is_some()
}
