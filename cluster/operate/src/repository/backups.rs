//! Saving, reading and pruning of the backups in a repository.

use std::collections::BTreeSet;
use std::io::{self, Cursor, Read, Write};
use std::num::NonZeroUsize;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, ensure};
use base::order::Order;
use local::wait;
use serde::{Deserialize, Serialize};

use super::chunker::Chunker;
use super::chunks::{Reading, Sealing, Writing};
use super::lines::{Lineage, Lines, Listed};
use super::lock::{BACKUP, PRUNE};
use super::storage::Storage;
use crate::encryption::Identities;

const BACKUPS: &str = "backups";
const CHUNKS: &str = "chunks";
const LINES: &str = "lines";
/// Part of the summary of a backup that no quorum has confirmed.
pub const MAY_BE_BEHIND: &str = ", may be behind";
/// End of the summary of a backup that has failed its check. Earlier releases refuse a further field.
pub const INCOMPLETE: &str = ", incomplete";

pub struct Repository(pub(super) Box<dyn Storage>);

/// The record of one backup.
#[derive(Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Index {
    /// Summary for people.
    pub content: String,
    /// Bytes of the stream.
    pub size: u64,
    /// Bytes by which it made the repository grow.
    pub added: u64,
    chunks: Vec<String>,
    /// The key of the chunks' names, encrypted. Only an encrypted backup has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<String>,
}

impl Index {
    pub fn is_encrypted(&self) -> bool {
        self.key.is_some()
    }

    /// The summary is the only place where all releases have it in the clear.
    fn revision(&self) -> Option<i64> {
        let (_, rest) = self.content.split_once(" at revision ")?;
        rest.split(',').next()?.parse().ok()
    }
}

impl Repository {
    /// Names of the backups, the latest last.
    pub fn names(&self) -> anyhow::Result<Vec<String>> {
        let files = self.0.list(BACKUPS)?;
        let names = files.iter().filter_map(|file| file.strip_suffix(".json"));
        let mut names: Vec<String> = names.map(str::to_owned).collect();
        names.order_by_key(|name| (super::names::parse(name), name.clone()));
        Ok(names)
    }

    pub fn lines(&self) -> anyhow::Result<Lines> {
        // In this order, because a backup's lineage is written before its index.
        let mut names = self.names()?;
        let placed = self.0.list(LINES)?;
        names.retain(|name| super::names::parse(name).is_some());
        let mut listed = Vec::new();
        for name in names {
            match self.listed(&name, &placed) {
                Ok(backup) => listed.push(backup),
                // Another server may prune meanwhile.
                Err(_) if !self.names()?.contains(&name) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(Lines(listed))
    }

    fn listed(&self, name: &str, placed: &[String]) -> anyhow::Result<Listed> {
        let file = format!("{name}.json");
        let mut backup = Listed { name: name.to_owned(), is_incomplete: true, ..Listed::default() };
        if placed.contains(&file) {
            backup.lineage =
                serde_json::from_slice(&self.0.get(LINES, &file)?).with_context(|| {
                    format!("{LINES}/{file} is damaged; move {BACKUPS}/{file} away")
                })?;
        }
        // A damaged index stops pruning, but neither new backups nor the restore of others.
        if let Ok(index) = serde_json::from_slice::<Index>(&self.0.get(BACKUPS, &file)?) {
            backup.revision = index.revision().unwrap_or_default();
            backup.is_incomplete = index.content.ends_with(INCOMPLETE);
            backup.may_be_behind = index.content.contains(MAY_BE_BEHIND);
        }
        Ok(backup)
    }

    /// Checks a name, or returns that of the latest backup. `target` is the directory that a restore fills.
    pub fn find(&self, name: Option<String>, target: Option<&Path>) -> anyhow::Result<String> {
        let mut names = self.names()?;
        if let Some(name) = name {
            ensure!(names.contains(&name), "there is no backup {name:?}; see `coracle backup ls`");
            return Ok(name);
        }
        let lines = self.lines()?;
        if lines.0.is_empty() {
            return names.pop().with_context(|| self.emptiness());
        }
        let heads: Vec<String> =
            lines.numbers().iter().filter_map(|line| lines.head(*line)).map(shown).collect();
        // A copy does not succeed an original that is still in use.
        let is_unrivalled = |latest: &&Listed| {
            let origin =
                lines.0.iter().find(|it| Some(&it.name) == latest.lineage.succeeds.as_ref());
            let original = origin.and_then(|origin| origin.lineage.writer.as_ref());
            !original.is_some_and(|original| original.is_in_use(target))
        };
        let latest = lines.latest().filter(is_unrivalled).with_context(|| {
            format!(
                "the repository has backups of a cluster and of its copies, so name the one to use. The latest of \
                 each are:\n  {}",
                heads.join("\n  ")
            )
        })?;
        if heads.len() > 1 {
            eprintln!(
                "note: the repository has {} lines of backups; using {}",
                heads.len(),
                shown(latest)
            );
        }
        Ok(latest.name.clone())
    }

    /// A server's scheduled backups lie one level below the place that its flag names.
    fn emptiness(&self) -> String {
        let has_backups = |name: &String| {
            self.0.list(&format!("{name}/{BACKUPS}")).is_ok_and(|names| !names.is_empty())
        };
        match self.0.list("").unwrap_or_default().into_iter().find(has_backups) {
            Some(server) => format!(
                "the repository has no backup, but each server has its own in it: add /{}",
                local::output::printable(&server)
            ),
            None => {
                "the repository has no backup; those of --backup-schedule are in a folder with \
                     the server's name"
                    .to_owned()
            }
        }
    }

    pub fn index(&self, name: &str) -> anyhow::Result<Index> {
        let text = self.0.get(BACKUPS, &format!("{name}.json"))?;
        serde_json::from_slice(&text).with_context(|| {
            format!("{BACKUPS}/{name}.json is damaged or of a later release; move it away")
        })
    }

    pub(super) fn chunks(&self) -> anyhow::Result<BTreeSet<String>> {
        Ok(self.0.list(CHUNKS)?.into_iter().filter(|name| is_digest(name)).collect())
    }

    /// Stores the stream that `write` produces.
    pub fn save(
        &self,
        name: &str,
        content: &str,
        lineage: &Lineage,
        sealing: Option<&Sealing<'_>>,
        write: &dyn Fn(&mut dyn Write) -> anyhow::Result<()>,
    ) -> anyhow::Result<Index> {
        let _lock = BACKUP.announce(&*self.0)?;
        let mut is_free = || Ok(!PRUNE.is_under_way(&*self.0)?);
        wait::until("the pruning of the repository", PRUNE.lifetime, &mut is_free)?;
        let (known, mut seen) = (self.chunks()?, BTreeSet::new());
        let (writing, key) = (Writing(sealing), sealing.map(Sealing::wrapped_key).transpose()?);
        let mut index = Index { content: content.to_owned(), key, ..Index::default() };
        let mut store = |chunk: &[u8]| {
            let digest = writing.name(chunk);
            // A chunk that has rotted would spoil this backup too.
            let is_intact =
                || self.0.get(CHUNKS, &digest).is_ok_and(|it| writing.is_intact(&digest, &it));
            let is_stored = || known.contains(&digest) && (!self.0.can_rot() || is_intact());
            if seen.insert(digest.clone()) && !is_stored() {
                let packed = writing.pack(&digest, chunk)?;
                index.added += packed.len() as u64;
                self.0.put(CHUNKS, &digest, packed)?;
            }
            index.size += chunk.len() as u64;
            index.chunks.push(digest);
            Ok(())
        };
        let mut chunker = Chunker::new(&mut store);
        write(&mut chunker)?;
        chunker.flush()?;
        // The lock may have expired.
        let present = self.chunks()?;
        let is_whole = index.chunks.iter().all(|chunk| present.contains(chunk));
        ensure!(is_whole, "chunks have been removed from the repository meanwhile; try again");
        let json = serde_json::to_vec(&index)?;
        // A backup that cannot be read must not count as made.
        super::storage::check_size(json.len() as u64, "the index of this backup")?;
        self.0.put(LINES, &format!("{name}.json"), serde_json::to_vec(lineage)?)?;
        self.0.put(BACKUPS, &format!("{name}.json"), json)?;
        Ok(index)
    }

    pub fn read<'a>(
        &'a self,
        name: &str,
        identities: &'a Identities,
    ) -> anyhow::Result<impl Read + use<'a>> {
        let Index { chunks, size, key, .. } = self.index(name)?;
        let (chunks, reading) = (chunks.into_iter(), Reading::new(key.as_deref(), identities)?);
        Ok(Reader { repository: self, reading, chunks, current: Cursor::default(), read: 0, size })
    }

    fn chunk(&self, digest: &str, reading: &Reading<'_>) -> anyhow::Result<Vec<u8>> {
        ensure!(is_digest(digest), "its list of chunks is damaged");
        reading.unpack(digest, &self.0.get(CHUNKS, digest)?).with_context(|| {
            format!("{CHUNKS}/{digest} is damaged; delete it, so that new backups do not use it")
        })
    }

    /// Removes all but the latest backups of one line, or of each, and returns their names.
    pub fn prune(&self, only: Option<u32>, keep: NonZeroUsize) -> anyhow::Result<Vec<String>> {
        let lines = self.lines()?;
        let numbers = only.map_or_else(|| lines.numbers(), |line| [line].into());
        self.remove(numbers.into_iter().flat_map(|line| lines.surplus(line, keep)).collect())
    }

    /// Removes all backups of a line, unless it is the only one, and returns their names.
    pub fn drop_line(&self, line: u32) -> anyhow::Result<Vec<String>> {
        let lines = self.lines()?;
        let numbers = lines.numbers();
        ensure!(
            numbers.contains(&line),
            "--repository has no line {line}; see `coracle backup ls`"
        );
        ensure!(numbers.len() > 1, "line {line} is the only one of --repository; use --keep");
        self.remove(lines.backups(line).map(|backup| backup.name.clone()).collect())
    }

    /// The chunks stay until the next time if a backup is under way.
    fn remove(&self, old: Vec<String>) -> anyhow::Result<Vec<String>> {
        let names = self.names()?;
        ensure!(!names.is_empty(), "--repository has no backup");
        // A file that is no backup must neither count as one nor be removed.
        names.iter().try_for_each(|name| self.index(name).map(drop))?;
        for name in &old {
            self.0.delete(BACKUPS, &format!("{name}.json"))?;
            self.0.delete(LINES, &format!("{name}.json"))?;
        }
        self.remove_unused_chunks()?;
        Ok(old)
    }

    pub fn remove_unused_chunks(&self) -> anyhow::Result<()> {
        let (started, _lock) = (Instant::now(), PRUNE.announce(&*self.0)?);
        if BACKUP.is_under_way(&*self.0)? {
            eprintln!("note: a backup is under way or was interrupted; space is freed next time");
            return Ok(());
        }
        let mut unused = self.chunks()?;
        for name in self.names()? {
            for chunk in self.index(&name)?.chunks {
                unused.remove(&chunk);
            }
        }
        // The other half of the lock's lifetime allows for clocks that differ.
        let mut due = unused.iter().take_while(|_| started.elapsed() < PRUNE.lifetime / 2);
        due.try_for_each(|chunk| self.0.delete(CHUNKS, chunk))
    }
}

fn shown(backup: &Listed) -> String {
    let Lineage { line, writer, .. } = &backup.lineage;
    let place = writer.as_ref().map_or("Coracle 0.1.0", |writer| &writer.place);
    format!("{} (line {line}, from {})", backup.name, local::output::printable(place))
}

fn is_digest(name: &str) -> bool {
    name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

struct Reader<'a> {
    repository: &'a Repository,
    reading: Reading<'a>,
    chunks: std::vec::IntoIter<String>,
    current: Cursor<Vec<u8>>,
    read: u64,
    size: u64,
}

impl Read for Reader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.position() == self.current.get_ref().len() as u64 {
            let chunk = match self.chunks.next() {
                Some(digest) => {
                    self.repository.chunk(&digest, &self.reading).map_err(io::Error::other)?
                }
                None if self.read == self.size => return Ok(0),
                None => return Err(io::Error::other("its list of chunks is damaged")),
            };
            self.read += chunk.len() as u64;
            self.current = Cursor::new(chunk);
        }
        self.current.read(buffer)
    }
}
