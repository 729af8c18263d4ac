//! The rule for which cluster is meant, for `ctl` and `certs`, whose crates lie below it.

use std::path::{Path, PathBuf};

use local::choice::{Chosen, ClusterChoice, Intent, Places, Reason, confinement};

pub struct LocalClusters;

impl ctl::Clusters for LocalClusters {
    fn named(
        &self,
        name: Option<&str>,
        path: Option<&Path>,
    ) -> anyhow::Result<Option<ctl::Choice>> {
        let named = flags(name, path).explicit()?;
        Ok(named.map(|(cluster, reason)| for_ctl(Chosen { cluster, reason, warning: None })))
    }

    fn usual(&self, effect: ctl::Effect) -> anyhow::Result<Option<ctl::Choice>> {
        confinement::refuse_default("--cluster, --data-dir, or --endpoints with its certificates")?;
        // A user without a home directory has no clusters, and may still mean etcd's default endpoint.
        if Places::of_user().is_err() {
            return Ok(None);
        }
        let default = Places::of_user()?.of_up();
        let intent = match effect {
            ctl::Effect::Unannounced if default.is_running() => {
                let chosen = Chosen { cluster: default, reason: Reason::UpRuns, warning: None };
                return Ok(Some(for_ctl(chosen)));
            }
            ctl::Effect::Keeps | ctl::Effect::Unannounced => Intent::Use,
            ctl::Effect::Writes => Intent::Change,
            ctl::Effect::Saves => Intent::Save,
            ctl::Effect::Removes => Intent::Disrupt,
        };
        Ok(Some(for_ctl(ClusterChoice::default().decide(intent)?)))
    }
}

fn for_ctl(chosen: Chosen) -> ctl::Choice {
    ctl::Choice {
        message: chosen.message(),
        stopped: chosen.cluster.stopped_message().filter(|_| chosen.cluster.exists()),
        is_shown: chosen.reason == Reason::Context
            && Places::of_user().is_ok_and(|places| places.of_up() != chosen.cluster),
        data_dir: chosen.cluster.data_dir,
    }
}

pub fn for_certs(
    name: Option<&str>,
    path: Option<&str>,
    effect: certs_tool::Effect,
) -> anyhow::Result<PathBuf> {
    let flags = flags(name, path.map(Path::new));
    let chosen = match effect {
        certs_tool::Effect::Creates => flags.named_or_default()?,
        certs_tool::Effect::Keeps => flags.decide(Intent::Use)?,
        certs_tool::Effect::Renews => flags.decide(Intent::Save)?,
        certs_tool::Effect::Revokes => flags.decide(Intent::Destroy)?,
    };
    Ok(chosen.announce().data_dir)
}

fn flags(name: Option<&str>, path: Option<&Path>) -> ClusterChoice {
    ClusterChoice { cluster: name.map(str::to_owned), data_dir: path.map(Path::to_owned) }
}
