//! The cluster that `explain` asks, and the user as whom it asks.

use std::path::Path;

use anyhow::Context;
use diagnosis::Commands;
use local::choice::{ANNOUNCEMENT, ClusterChoice, View, kubeconfigs};
use local::kubernetes::Api;
use local::login::{Kubeconfigs, Login, Selection};

/// One login for all of the command's clients, so that a credential plug-in runs once.
pub struct Access {
    selection: Selection,
    login: Login,
    /// For the advice.
    pub commands: Commands,
}

impl Access {
    pub fn choose(kubeconfig: Option<&Path>, choice: &ClusterChoice) -> anyhow::Result<Self> {
        let (selection, commands) = if let Some(path) = kubeconfig {
            eprintln!("{ANNOUNCEMENT}the current context of {}", path.display());
            (Selection::from_file(path).context("--kubeconfig")?, Commands::with_kubeconfig(path))
        } else {
            select(choice.view()?)?
        };
        Ok(Self { login: selection.log_in(None)?, selection, commands })
    }

    /// Must be called within a tokio runtime.
    pub fn client(&self) -> kube::Client {
        self.selection.client(self.login.clone())
    }

    pub fn api(&self) -> anyhow::Result<Api> {
        Api::with_login(&self.selection, self.login.clone())
    }
}

fn select(view: View) -> anyhow::Result<(Selection, Commands)> {
    if let Some(cluster) = view.cluster() {
        cluster.require_api()?;
    }
    if let View::Administrator(chosen) = view {
        let path = chosen.announce().kubeconfig();
        return Ok((Selection::from_file(&path)?, Commands::with_kubeconfig(&path)));
    }
    let configs = Kubeconfigs::read(&kubeconfigs())?;
    let context = local::quote(configs.current_context().unwrap_or_default());
    let commands = match &configs.paths()[..] {
        [path] => {
            eprintln!("{ANNOUNCEMENT}the current context of {}", path.display());
            Commands::with_kubeconfig(path)
        }
        _ => {
            eprintln!("{ANNOUNCEMENT}kubectl's current context {context}");
            let choice = format!("--context {context}");
            Commands { kubectl: format!("{} {choice}", local::kubectl::command()), choice }
        }
    };
    Ok((Selection { configs, ..Selection::default() }, commands))
}
