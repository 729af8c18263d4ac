//! `coracle down`.

use local::choice::{ClusterChoice, Intent, parse_name};
use local::progress::Progress;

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
        Cluster::each(&clusters, "stop", Self::stop)
    }

    fn stop(cluster: &Cluster) -> anyhow::Result<()> {
        let _lock = cluster.lock()?;
        let (name, was_running) = (cluster.title(), cluster.local.is_running());
        Progress::during(format!("stopping cluster {name}"), || cluster.stop())?;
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
