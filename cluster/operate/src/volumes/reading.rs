//! The reading of a plan's volumes into a backup.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use kubelet_lite::volume::transfer::{self, Archive, Consistency, Owner, VOLUME};
use local::data_dir::VOLUMES;

use super::hook::Hooks;
use super::plan::{STOPPED, Source, gap, unpaused};
use super::setbacks::{Flaw, Setback};
use super::{Plan, Provisioned, Setbacks, thaw};
use crate::backup::manifest::{DATA, NODES};

/// Volumes that one reader takes at one instant, between the hooks of their pods.
struct Batch<'a> {
    sources: Vec<&'a Source>,
    pods: &'a [anyhow::Result<Hooks>],
}

enum Failure {
    Hook(anyhow::Error),
    Reading(anyhow::Error),
}

impl Plan {
    /// Fails with [`Setbacks`] if another attempt can do without a volume. A failure of `archive`'s output looks the same.
    pub fn write(&self, archive: &mut Archive<'_>) -> anyhow::Result<()> {
        let here = Path::new(DATA).join(VOLUMES);
        if let Some(parent) = self.parent.as_ref().filter(|_| !self.is_empty()) {
            archive.add_empty(parent, &here)?;
        }
        for (name, path) in &self.loose {
            archive.add(path, &here.join(name), Owner::Pods)?;
        }
        let mut setbacks = Setbacks::default();
        for batch in self.batches() {
            let outcome = self.read(&batch, archive);
            for (number, source) in batch.sources.iter().enumerate() {
                let setback = match &outcome {
                    Ok(found) => after_reading(source, found[number]),
                    Err(failure) => Some(after_failure(source, failure)),
                };
                setbacks
                    .0
                    .extend(setback.map(|setback| (source.volume.directory.clone(), setback)));
            }
            // The archive may end within an entry.
            if outcome.is_err() {
                break;
            }
        }
        if setbacks.0.is_empty() { Ok(()) } else { Err(setbacks.into()) }
    }

    fn batches(&self) -> Vec<Batch<'_>> {
        #[derive(PartialEq, Eq, PartialOrd, Ord)]
        struct Key<'a> {
            /// The number of its group, or else the name of the volume.
            group: Result<usize, &'a str>,
            /// `None` for this process.
            reader: Option<&'a str>,
        }
        let mut batches = BTreeMap::new();
        for source in &self.sources {
            let Provisioned { claim, directory, node, .. } = &source.volume;
            let group = self.groups.iter().position(|group| group.claims.contains(claim));
            let pods = group.map_or(&[][..], |number| &self.groups[number].pods);
            let key = Key {
                group: group.ok_or(directory.as_str()),
                reader: source.is_streamed.then_some(node.as_str()),
            };
            let batch = batches.entry(key).or_insert(Batch { sources: Vec::new(), pods });
            batch.sources.push(source);
            if source.flaw().skips_hooks {
                batch.pods = &[];
            }
        }
        batches.into_values().collect()
    }

    fn read(
        &self,
        batch: &Batch<'_>,
        archive: &mut Archive<'_>,
    ) -> Result<Vec<Consistency>, Failure> {
        if !batch.sources.iter().all(|source| source.is_streamed) {
            return self.between_hooks(batch, || {
                let paths = batch
                    .sources
                    .iter()
                    .filter_map(|source| Some((source.path.as_ref()?, place_of(source))));
                paths.map(|(path, place)| Ok(archive.add_idle(path, &place)?)).collect()
            });
        }
        let streams = self.streams.as_ref().context(STOPPED).map_err(Failure::Reading)?;
        let volumes: Vec<&Provisioned> =
            batch.sources.iter().map(|source| &source.volume).collect();
        let skips_pause = batch.sources.iter().any(|source| source.flaw().skips_pause);
        let verb = if skips_pause {
            "save?copy=false"
        } else if batch.sources.iter().any(|source| source.setback.is_some()) {
            "save?copy=true"
        } else {
            "save"
        };
        let mut stream = tar::Archive::new(streams.download(&volumes, verb));
        let mut entries = stream.entries().map_err(|error| Failure::Reading(error.into()))?;
        let mut receive = |entries: &mut tar::Entries<'_, _>| {
            let add = |source: &&Source| {
                let place = place_of(source);
                Ok(transfer::read(entries, |entry| {
                    archive.add_moved(entry, Path::new(VOLUME), &place)
                })?)
            };
            batch.sources.iter().map(add).collect::<anyhow::Result<Vec<Consistency>>>()
        };
        if skips_pause {
            return self.between_hooks(batch, || {
                transfer::await_copy(&mut entries)?;
                receive(&mut entries)
            });
        }
        // The post hooks need not wait for the transfer of a copy.
        self.between_hooks(batch, || Ok(transfer::await_copy(&mut entries)?))?;
        receive(&mut entries).map_err(Failure::Reading)
    }

    fn between_hooks<T>(
        &self,
        batch: &Batch<'_>,
        read: impl FnOnce() -> anyhow::Result<T>,
    ) -> Result<T, Failure> {
        let pods = batch
            .pods
            .iter()
            .map(|hooks| hooks.as_ref().map_err(|error| Failure::Hook(anyhow!("{error:#}"))));
        let pods = pods.collect::<Result<Vec<&Hooks>, Failure>>()?;
        let outcome = match &self.streams {
            Some(streams) => thaw::between(&pods, streams, read).map_err(Failure::Hook)?,
            None => read(),
        };
        outcome.map_err(Failure::Reading)
    }
}

/// The directory of a volume in the backup.
fn place_of(source: &Source) -> PathBuf {
    let parent = match source.path {
        Some(_) => Path::new(DATA).join(VOLUMES),
        None => Path::new(NODES).join(&source.volume.node),
    };
    parent.join(&source.volume.directory)
}

fn after_reading(source: &Source, consistency: Consistency) -> Option<Setback> {
    match (consistency, &source.setback) {
        (Consistency::OneInstant, _) | (_, Some(Setback::Flawed(_) | Setback::Failed(_))) => None,
        (Consistency::Changed, None) => Some(Setback::Changed),
        (Consistency::Changed, Some(Setback::Changed)) => Some(Setback::Flawed(unpaused(
            &source.volume,
            "something that is no pod of its node writes to it",
        ))),
    }
}

fn after_failure(source: &Source, failure: &Failure) -> Setback {
    let Source { volume, is_streamed, .. } = source;
    let former = source.flaw();
    match failure {
        Failure::Hook(error) => {
            let own = format!("{volume} is saved without hooks: {error:#}");
            let reason = if former.skips_pause { format!("{}; {own}", former.reason) } else { own };
            Setback::Flawed(Flaw { reason, skips_hooks: true, ..former })
        }
        // The copy may have failed. If it was the node, the next plan finds that.
        Failure::Reading(error) if *is_streamed && !former.skips_pause => Setback::Flawed(Flaw {
            skips_hooks: former.skips_hooks,
            ..unpaused(volume, &format!("{error:#}"))
        }),
        Failure::Reading(error) => Setback::Failed(gap(volume, error)),
    }
}
