//! The rule for commands that work through the API alone, and so also on a cluster of another host.

use super::context::kubeconfigs;
use super::flags::{CLUSTER_VARIABLE, ClusterChoice, variable};
use super::local::{LocalCluster, Places};
use super::rule::{Chosen, Intent};
use crate::login::Kubeconfigs;
use crate::sudo::SudoUser;

/// The way to the cluster that the user is looking at.
pub enum View {
    /// kubectl's current context, with its user and its namespace. It has a cluster if that is on this host.
    Context(Option<LocalCluster>),
    /// The administrator's kubeconfig of a cluster that kubectl does not show.
    Administrator(Chosen),
}

impl View {
    /// kubectl's current context, wherever it leads.
    pub fn of_kubectl() -> Self {
        let places = Places::of_user().ok();
        Self::Context(places.and_then(|places| places.of_current_context().ok()?))
    }

    pub fn cluster(&self) -> Option<&LocalCluster> {
        match self {
            Self::Context(cluster) => cluster.as_ref(),
            Self::Administrator(chosen) => Some(&chosen.cluster),
        }
    }
}

impl ClusterChoice {
    /// A context of another host counts only if `$KUBECONFIG` names it or this host has no cluster. Otherwise the first
    /// commands after `coracle up` would go to the user's cluster at work.
    pub fn view(&self) -> anyhow::Result<View> {
        let is_named = self.is_given() || variable(CLUSTER_VARIABLE).is_some();
        if !is_named && variable("KUBECONFIG").is_some() {
            return Ok(View::of_kubectl());
        }
        let mut chosen = self.decide(Intent::Use)?;
        if !chosen.reason.is_explicit() {
            let current = Places::of_user()?.of_current_context()?;
            if let Some(cluster) = current {
                // Behind sudo the context is another user's, whose plug-ins must not run as root.
                if SudoUser::of_process().is_none() {
                    return Ok(View::Context(Some(cluster)));
                }
                chosen = Chosen { cluster, reason: super::Reason::Context, warning: None };
            } else if !chosen.cluster.exists()
                && SudoUser::of_process().is_none()
                && Kubeconfigs::peek(&kubeconfigs()).current_context().is_some()
            {
                return Ok(View::Context(None));
            }
        }
        chosen.require().map(|()| View::Administrator(chosen))
    }
}
