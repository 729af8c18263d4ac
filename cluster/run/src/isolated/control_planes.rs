//! The start of an isolated cluster: its control planes in the order that their store needs, and then its workers.

use anyhow::Context;
use futures::future::try_join_all;
use local::data_dir::Entry;
use local::files;

use super::fleet::Fleet;
use crate::up::space::READ_ONLY;

impl Fleet {
    /// Starts the nodes that are not stopped, and returns the first one's notes once all are ready.
    pub async fn start_all(&mut self) -> anyhow::Result<Vec<String>> {
        self.set_former_members_aside()?;
        let (members, new): (Vec<_>, Vec<_>) =
            (1..=self.roster.control_planes()).partition(|number| self.has_joined(*number));
        // Together, because none is ready without a quorum.
        for number in &members {
            self.launch(*number).await?;
        }
        let announced = members.iter().map(|number| self.announced(*number));
        let mut notes = try_join_all(announced).await?.swap_remove(0);
        // No node can join or turn ready then, and the start has to end so that somebody can make room.
        let is_read_only = notes.iter().any(|note| note == READ_ONLY);
        // The store takes one new member at a time.
        for number in new.into_iter().filter(|_| !is_read_only) {
            self.launch(number).await?;
            self.announced(number).await?;
        }
        if !is_read_only && !self.wanted_workers().is_empty() {
            self.admission()?.await_dns().await;
        }
        notes.extend(self.start_workers(is_read_only).await?);
        Ok(notes)
    }

    /// After a restore, the first control plane founds the store anew. The others would outvote it with the old one.
    fn set_former_members_aside(&self) -> anyhow::Result<()> {
        let data_dir = &self.plan.data_dir;
        let Some(all) = &self.roster.isolated else { return Ok(()) };
        if Entry::Server.at(data_dir).try_exists()? {
            return Ok(());
        }
        for number in 2..=all.control_planes {
            let own = all.store_directory(data_dir, number);
            if own.exists() {
                let aside = own.with_extension(format!("replaced-{}", local::output::stamp()));
                files::rename(&own, &aside)?;
                tracing::warn!(
                    "the former store of {} is in {}",
                    all.name(number),
                    aside.display()
                );
            }
        }
        Ok(())
    }

    /// A control plane may take as long as its store needs.
    async fn announced(&self, number: u32) -> anyhow::Result<Vec<String>> {
        let notes = self.running[&number].process.announced().await;
        notes.with_context(|| format!("node {}", self.roster.name(number)))
    }
}
