//! Commands for several clusters at once.

use anyhow::{bail, ensure};
use local::choice::Places;
use local::sudo;

use super::named::Cluster;

impl Cluster {
    /// The user's clusters, for a command that is to `verb` them.
    pub(super) fn all(verb: &str) -> anyhow::Result<Vec<Self>> {
        let clusters = Places::of_user()?.list()?;
        match (clusters.is_empty(), sudo::advice()) {
            (true, Some(advice)) => bail!("you have no cluster; {advice}"),
            (true, None) => println!("there is no cluster to {verb}"),
            (false, Some(advice)) => eprintln!("note: {advice}"),
            (false, None) => {}
        }
        Ok(clusters.into_iter().map(Self::new).collect())
    }

    /// Goes on after a failure, and returns all of them.
    pub(super) fn each(
        clusters: &[Self],
        verb: &str,
        action: impl Fn(&Self) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let failures = Vec::from_iter(clusters.iter().filter_map(|cluster| {
            let name = cluster.title();
            action(cluster).err().map(|error| format!("cannot {verb} cluster {name}: {error:#}"))
        }));
        ensure!(failures.is_empty(), "{}", failures.join("\n"));
        Ok(())
    }
}
