//! `coracle down`.

use local::choice::{ClusterChoice, Intent, parse_name};
use local::progress::Progress;
use run_process::stop::{Grace, GraceFlags};

use super::named::Cluster;

#[derive(Debug, clap::Args)]
pub struct Down {
    /// Name of the cluster, as with --cluster
    #[arg(value_parser = parse_name)]
    name: Option<String>,
    #[command(flatten)]
    choice: ClusterChoice,
    /// Stop all clusters that `coracle ls` lists by name
    #[arg(short, long, conflicts_with_all = ["name", "cluster", "data_dir"])]
    all: bool,
    #[command(flatten)]
    grace: GraceFlags,
}

impl Down {
    pub fn run(&self) -> anyhow::Result<()> {
        let clusters = match self.all {
            true => Cluster::all("stop")?,
            false => {
                let choice = self.choice.with_name(self.name.as_deref())?;
                vec![Cluster::new(choice.existing(Intent::Disrupt)?)]
            }
        };
        Cluster::each(&clusters, "stop", |cluster| self.stop(cluster))
    }

    fn stop(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let (name, was_running) = (cluster.title(), cluster.local.is_running());
        let limit = self.grace.limit();
        // Before the lock, which the command that waits for the pods has.
        if limit == Some(Grace::NONE) && cluster.require_no_service().is_ok() {
            run_process::stop::hurry(&cluster.local.data_dir)?;
        }
        let _lock = cluster.lock()?;
        let progress = Progress::start(format!("stopping cluster {name}"));
        cluster
            .stop_within(limit, &|line| progress.turn_to(&format!("{line}; --now kills them")))?;
        drop(progress);
        let outcome = match was_running {
            true => format!("stopped cluster {name}"),
            false => format!("cluster {name} was not running, and has no pods now"),
        };
        match cluster.settings_file().exists() {
            true => println!("{outcome}; {} starts it again", cluster.command("up -d")),
            false => println!("{outcome}"),
        }
        Ok(())
    }
}
