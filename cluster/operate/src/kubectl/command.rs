//! The choice of kubectl's cluster, and its start.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;
use local::choice::{
    CLUSTER_VARIABLE, ClusterChoice, Places, View, confinement, kubeconfigs, variable,
};
use local::files;
use local::login::Kubeconfigs;

use super::download;
use crate::node::real_program;

const NAME: &str = "kubectl";
/// kubectl's commands that work without a cluster.
const OFFLINE: [&str; 8] =
    ["completion", "config", "help", "kuberc", "kustomize", "options", "plugin", "version"];
/// kubectl's flags that choose a cluster by themselves.
const CHOOSING: [&str; 4] = ["--kubeconfig", "--context", "--server", "-s"];

#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    choice: ClusterChoice,
    /// The command and the flags of kubectl
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    command: Vec<OsString>,
}

impl Arguments {
    /// Our other commands take `--cluster` anywhere. kubectl's own flag of that name would pair one cluster's address
    /// with another's credentials, so it is taken out if it names a cluster of this host.
    fn split(&self) -> (ClusterChoice, Vec<OsString>) {
        let (mut choice, mut words) = (self.choice.clone(), self.command.clone());
        let known = Places::of_user().and_then(|places| places.list()).unwrap_or_default();
        let own =
            &self.command[..words.iter().position(|word| word == "--").unwrap_or(words.len())];
        let place_of = |name: &str| {
            let joined = own.iter().position(|word| *word == *format!("--cluster={name}"));
            let apart = own.windows(2).position(|pair| pair[0] == "--cluster" && pair[1] == name);
            joined.map(|index| index..index + 1).or(apart.map(|index| index..index + 2))
        };
        let mut names = known.into_iter().filter_map(|cluster| cluster.name);
        let is_free =
            !choice.is_given() && !chooses_cluster(own) && !own.iter().any(|word| word == "config");
        if let Some((place, name)) =
            names.find_map(|name| Some((place_of(&name)?, name))).filter(|_| is_free)
        {
            words.drain(place);
            choice.cluster = Some(name);
        }
        (choice, words)
    }
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let (choice, words) = &arguments.split();
    let exec =
        |words, kubeconfig: Option<&Path>| exec(real_program::on_path(NAME), words, kubeconfig);
    let first = words.first().map_or("help".into(), |word| word.to_string_lossy());
    // `config` is about the user's files, and must not change a cluster's own unless that is named.
    let is_users_config = first == "config" && variable(CLUSTER_VARIABLE).is_none();
    if !choice.is_given() && (chooses_cluster(words) || is_users_config) {
        return exec(words, None);
    }
    let is_offline = OFFLINE.contains(&&*first);
    let view = match choice.view() {
        Err(_) if is_offline && !choice.is_given() => return exec(words, None),
        view => view?,
    };
    // No refusal: kubectl has flags such as --dry-run=client, with which it needs no cluster.
    if let Some(Err(stopped)) = view.cluster().filter(|_| !is_offline).map(|one| one.require_api())
    {
        eprintln!("note: {stopped}");
    }
    match view {
        View::Context(_) => exec(words, None),
        View::Administrator(chosen) => {
            let context = Kubeconfigs::peek(&kubeconfigs());
            if let Some(name) = context.current_context().filter(|_| !chosen.reason.is_explicit()) {
                eprintln!("note: this is {}, and not the context {name}", chosen.cluster);
            }
            exec(words, Some(&chosen.cluster.kubeconfig()))
        }
    }
}

/// Under the names `kubectl` and `k3s kubectl`. `kubeconfig` is k3s's file, which goes before the user's own. Without
/// either, this host's cluster is taken.
pub fn run_by_name(words: &[OsString], kubeconfig: Option<PathBuf>) -> anyhow::Result<()> {
    let is_free = variable("KUBECONFIG").is_none()
        && variable(confinement::VARIABLE).is_none()
        && !chooses_cluster(words)
        && words.first().is_some_and(|word| word != "config")
        && Kubeconfigs::peek(&kubeconfigs()).current_context().is_none();
    let of_host = || Some(ClusterChoice::default().view().ok()?.cluster()?.kubeconfig());
    // Scripts for k3s also run with cron's short PATH.
    exec(real_program::find(NAME), words, kubeconfig.or_else(|| is_free.then(of_host)?).as_deref())
}

fn chooses_cluster(words: &[OsString]) -> bool {
    let own = words.iter().map(|word| word.to_string_lossy()).take_while(|word| word != "--");
    own.into_iter().any(|word| CHOOSING.contains(&word.split('=').next().unwrap_or_default()))
}

fn exec(
    of_host: Option<PathBuf>,
    words: &[OsString],
    kubeconfig: Option<&Path>,
) -> anyhow::Result<()> {
    let program = of_host.map_or_else(download::cached, Ok)?;
    let error =
        Command::new(&program).args(words).envs(kubeconfig.map(|path| ("KUBECONFIG", path))).exec();
    Err(error).with_context(files::cannot("run", &program))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_kubectls_own_flags_choose_a_cluster() {
        for (line, expected) in [
            ("get pods", false),
            ("get pods --context=a", true),
            ("--kubeconfig a get pods", true),
            ("exec web -- curl -s localhost", false),
        ] {
            let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
            assert_eq!(chooses_cluster(&words), expected, "{line}");
        }
    }
}
