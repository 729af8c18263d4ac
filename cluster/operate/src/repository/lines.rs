//! The lines of a repository: which backups belong together, which are pruned, and which is the latest.
//!
//! A cluster and its copies have the same UID and keys, but histories of their own. Each has a *line* of backups,
//! numbered in the order of their first backups. Times and revisions are compared only within a line.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;

use base::order::CollectOrdered;
use serde::{Deserialize, Serialize};

use super::writer::{Writer, follows};

/// Also the line of the backups of earlier releases.
pub const FIRST_LINE: u32 = 1;

/// A backup's place among the lines.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Lineage {
    pub line: u32,
    /// The backup from which the line began, if that was the latest of its own line then.
    pub succeeds: Option<String>,
    /// Unknown for a backup of an earlier release.
    pub writer: Option<Writer>,
    #[serde(default)]
    pub volumes: Inventory,
}

/// The volumes of a backup by the UIDs of their objects, which tell nothing to the reader of an encrypted repository.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Inventory {
    pub saved: BTreeSet<String>,
    /// Those that could not be read, and those of `saved` that are of no single instant.
    pub lacking: BTreeSet<String>,
}

impl Default for Lineage {
    fn default() -> Self {
        Self { line: FIRST_LINE, succeeds: None, writer: None, volumes: Inventory::default() }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Listed {
    pub name: String,
    pub lineage: Lineage,
    pub revision: i64,
    pub is_incomplete: bool,
    pub may_be_behind: bool,
}

/// The backups whose names are times, in the order of their making.
pub struct Lines(pub Vec<Listed>);

impl Lines {
    pub fn numbers(&self) -> BTreeSet<u32> {
        self.0.iter().map(|backup| backup.lineage.line).collect()
    }

    pub fn backups(&self, line: u32) -> impl DoubleEndedIterator<Item = &Listed> {
        self.0.iter().filter(move |backup| backup.lineage.line == line)
    }

    /// The backup with a line's newest state. One that may be behind counts only if it is ahead of the others.
    pub fn head(&self, line: u32) -> Option<&Listed> {
        self.backups(line).reduce(|head, next| {
            if next.may_be_behind && next.revision <= head.revision { head } else { next }
        })
    }

    /// The members of a line's present store, each as it last wrote.
    fn writers(&self, line: u32) -> Vec<&Writer> {
        let known = || self.backups(line).filter_map(|backup| backup.lineage.writer.as_ref());
        let Some(last) = known().next_back() else { return Vec::new() };
        let present = known().filter(|writer| writer.store == last.store);
        let by_member = present.map(|writer| (&writer.member, writer)).collect_map();
        by_member.into_values().collect()
    }

    /// The line that `writer` has written, or else that of the other members of its store.
    fn known_line(&self, writer: &Writer) -> Option<u32> {
        let is_own = |line: &u32| self.writers(*line).iter().any(|it| writer.is_directory_of(it));
        let is_of_peers = |line: &u32| {
            let writers = self.writers(*line);
            writer.has_peers
                && !writers.is_empty()
                && writers.iter().all(|it| writer.is_peer_of(it))
        };
        let numbers = self.numbers();
        let of_peers: Vec<u32> = numbers.iter().copied().filter(is_of_peers).collect();
        // A copied directory keeps the store's identity, so among several such lines the wrong one could be pruned.
        let only = of_peers.first().copied().filter(|_| of_peers.len() == 1);
        numbers.iter().copied().find(is_own).or(only)
    }

    /// The line whose latest backup sets the schedule of `writer`.
    pub fn scheduled_line(&self, writer: &Writer) -> Option<u32> {
        self.known_line(writer).or(self.writers(FIRST_LINE).is_empty().then_some(FIRST_LINE))
    }

    /// The place of a new backup at `revision`.
    pub fn place(&self, writer: &Writer, revision: i64, volumes: Inventory) -> Lineage {
        // Earlier releases named no writer. A copy that one of them restored is known by the jump of its revision.
        let is_original = !writer.is_copy && writer.restored_from.is_none();
        let adopts_first = is_original
            && self.writers(FIRST_LINE).is_empty()
            && self.head(FIRST_LINE).is_some_and(|head| follows(revision, head.revision));
        let line = self.known_line(writer).or(adopts_first.then_some(FIRST_LINE));
        if let Some(head) = line.and_then(|line| self.head(line)) {
            return Lineage { writer: Some(writer.clone()), volumes, ..head.lineage.clone() };
        }
        let is_origin = |head: &&Listed| {
            let former = head.lineage.writer.as_ref();
            let is_copied = former.is_some_and(|former| writer.shares_store_with(former));
            let base = if is_copied { Some(revision) } else { writer.restored_from };
            base.is_some_and(|base| follows(base, head.revision))
        };
        let numbers = self.numbers();
        let origin = numbers.iter().filter_map(|line| self.head(*line)).rfind(is_origin);
        Lineage {
            line: numbers.last().map_or(FIRST_LINE, |last| last.saturating_add(1)),
            succeeds: origin.map(|head| head.name.clone()),
            writer: Some(writer.clone()),
            volumes,
        }
    }

    /// The cluster's latest backup. The cluster is the first line, until that ends and a single line goes on from its
    /// last backup. `None` if another line has written last: only the user can tell a drill from a move.
    pub fn latest(&self) -> Option<&Listed> {
        let heads: Vec<&Listed> = self.numbers().iter().filter_map(|it| self.head(*it)).collect();
        let mut latest = *heads.first()?;
        for head in &heads {
            let is_heir = |it: &Listed| it.lineage.succeeds.as_ref() == Some(&latest.name);
            if is_heir(head) && heads.iter().filter(|it| is_heir(it)).count() == 1 {
                latest = head;
            }
        }
        let mut later = self.0.iter().skip_while(|backup| backup.name != latest.name);
        later.all(|it| it.lineage.line == latest.lineage.line || it.may_be_behind).then_some(latest)
    }

    /// The backups of a line beyond the `keep` latest, the oldest first. Marked backups are counted apart, so that
    /// they neither push out a sound one nor pile up. The last copy of each volume that the latest backup lacks stays too.
    pub fn surplus(&self, line: u32, keep: NonZeroUsize) -> Vec<String> {
        let head = self.head(line).map(|head| &head.name);
        let mut sound = 0;
        let mut marked = 0;
        let mut surplus = Vec::new();
        let latest = self.backups(line).next_back();
        let mut without_sound =
            latest.map(|backup| backup.lineage.volumes.lacking.clone()).unwrap_or_default();
        let mut without_any = without_sound.clone();
        for backup in self.backups(line).rev() {
            let Inventory { saved, lacking } = &backup.lineage.volumes;
            let last_sound =
                without_sound.extract_if(.., |uid| saved.contains(uid) && !lacking.contains(uid));
            let last_of_all = without_any.extract_if(.., |uid| saved.contains(uid));
            let has_last_copy = last_sound.chain(last_of_all).count() > 0;
            let is_marked = backup.is_incomplete || backup.may_be_behind;
            let is_beyond = sound >= keep.get() || is_marked && marked >= keep.get();
            if is_beyond && !has_last_copy && Some(&backup.name) != head {
                surplus.push(backup.name.clone());
            }
            sound += usize::from(!is_marked);
            marked += usize::from(is_marked);
        }
        surplus.reverse();
        surplus
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::restore::REVISION_JUMP;

    fn writer(who: &str) -> Writer {
        let (place, store, member, inode, restored_from) = match who {
            "prod" | "earlier" => ("a:/d", "s", "1", 1, None),
            "moved" => ("a:/e", "s", "1", 1, None),
            "copied" => ("a:/f", "s", "1", 2, None),
            "peer" => ("b:/d", "s", "2", 1, None),
            "joined-copy" => ("f:/d", "s", "7", 1, None),
            "in-place" => ("a:/d", "t", "3", 3, Some(10)),
            "moved-restored" => ("a:/e", "t", "3", 3, Some(10)),
            "drill" => ("c:/d", "u", "4", 1, Some(10)),
            "heir" => ("d:/d", "v", "5", 1, Some(20)),
            "rival" => ("e:/d", "w", "6", 1, Some(20)),
            other => panic!("no writer {other}"),
        };
        Writer {
            place: place.into(),
            store: Some(store.into()),
            member: member.into(),
            has_peers: store == "s",
            inode: Some(inode),
            restored_from,
            directory_id: matches!(who, "prod" | "moved-restored").then(|| "first".to_owned()),
            is_copy: who == "copied",
            joined_copy: (who == "joined-copy").then(|| "a:/f".to_owned()),
            ..Writer::default()
        }
    }

    /// Each word is `WRITER:REVISION`, with `?` if it may be behind and `!` if it is incomplete.
    fn history(words: &str) -> Lines {
        let mut lines = Lines(Vec::new());
        for word in words.split(' ') {
            let (who, revision) = word.trim_end_matches(['?', '!']).split_once(':').unwrap();
            let writer = writer(who);
            let jump = writer.restored_from.map_or(0, |_| REVISION_JUMP);
            let revision = revision.parse::<i64>().unwrap() + jump;
            let lineage = if who == "earlier" {
                Lineage::default()
            } else {
                lines.place(&writer, revision, Inventory::default())
            };
            lines.0.push(Listed {
                name: word.into(),
                lineage,
                revision,
                is_incomplete: word.ends_with('!'),
                may_be_behind: word.ends_with('?'),
            });
        }
        lines
    }

    #[test]
    fn a_copy_has_its_own_line_and_is_the_latest_only_as_the_sole_heir() {
        for (words, numbers, latest) in [
            ("prod:10 peer:20 moved:30", "111", Some("moved:30")),
            ("prod:10 peer:20 in-place:11", "111", Some("in-place:11")),
            ("prod:10 prod:20 moved-restored:11", "111", Some("moved-restored:11")),
            ("prod:10 prod:20 drill:11", "112", None),
            ("prod:10 drill:11 prod:20", "121", Some("prod:20")),
            ("prod:10 drill:11 prod:20 drill:12", "1212", None),
            ("prod:10 drill:11 prod:20 heir:21 heir:22", "12133", Some("heir:22")),
            ("prod:20 heir:21 rival:21", "123", None),
            ("prod:10 peer:20 copied:11 peer:30", "1121", Some("peer:30")),
            ("prod:10 copied:11", "12", Some("copied:11")),
            ("prod:10 copied:11 peer:20 peer:30", "1233", Some("peer:30")),
            ("prod:10 joined-copy:11 prod:20", "121", Some("prod:20")),
            ("prod:10 copied:11 joined-copy:12 prod:20", "1221", Some("prod:20")),
            ("prod:10 joined-copy:11 copied:12 peer:20", "1221", Some("peer:20")),
            ("prod:10 moved:20 in-place:11", "112", None),
            ("prod:10 in-place:11 peer:20?", "112", Some("in-place:11")),
            ("earlier:20 drill:11 prod:30", "121", Some("prod:30")),
            ("earlier:20 copied:21 prod:30", "121", Some("prod:30")),
            ("earlier:1000000005 drill:11", "12", None),
            ("earlier:20 heir:21", "12", Some("heir:21")),
            ("prod:20 peer:10?", "11", Some("prod:20")),
            ("prod:20 peer:30?", "11", Some("peer:30?")),
        ] {
            let lines = history(words);
            let found: String = lines.0.iter().map(|it| it.lineage.line.to_string()).collect();
            assert_eq!(found, numbers, "{words}");
            assert_eq!(lines.latest().map(|it| it.name.as_str()), latest, "{words}");
        }
    }

    #[test]
    fn only_sound_backups_of_the_same_line_push_out_a_sound_one() {
        for (words, line, surplus) in [
            ("prod:10 prod:20 drill:11 drill:12", 2, "drill:11"),
            ("prod:10 prod:20 drill:11 drill:12", 1, "prod:10"),
            ("prod:20 peer:10? peer:11?", 1, "peer:10?"),
            ("prod:10 prod:30? peer:20?", 1, ""),
            ("prod:10 prod:20! prod:30!", 1, "prod:20!"),
            ("prod:10 prod:20! prod:30", 1, "prod:10 prod:20!"),
        ] {
            assert_eq!(
                history(words).surplus(line, NonZeroUsize::MIN).join(" "),
                surplus,
                "{words}"
            );
        }
    }

    #[test]
    fn the_last_copy_of_a_volume_that_cannot_be_read_stays() {
        // A small letter is a volume that was saved, and a capital one that is lacking. A flawed one has both.
        for (inventories, surplus) in [
            (["aB", "aB", "AB", "AB"], "prod:10! prod:30!"),
            (["aA", "aA", "A", "A"], "prod:10! prod:30!"),
            (["a", "aA", "A", "A"], "prod:30!"),
            (["aB", "Ab", "AB", "AB"], "prod:30!"),
            (["aB", "AB", "AB", "aB"], "prod:10! prod:20! prod:30!"),
        ] {
            let mut lines = history("prod:10! prod:20! prod:30! prod:40!");
            for (backup, letters) in lines.0.iter_mut().zip(inventories) {
                for letter in letters.chars() {
                    let Inventory { saved, lacking } = &mut backup.lineage.volumes;
                    let set = if letter.is_lowercase() { saved } else { lacking };
                    set.insert(letter.to_ascii_lowercase().to_string());
                }
            }
            assert_eq!(lines.surplus(1, NonZeroUsize::MIN).join(" "), surplus, "{inventories:?}");
        }
    }
}
