//! The records that a right within a namespace reaches: those of that namespace's UID.
//!
//! A name may have been another team's before. Records do not have their namespace's UID, so the revisions tell: the store
//! knows the one that has created the present namespace, and the journal has the earlier creations and deletions.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use apiserver_core::call::Call;
use apiserver_core::journal::{Action, Record, Search, Sight, Term, View};
use apiserver_core::registry::refused;
use apiserver_core::request::ResourcePath;
use async_trait::async_trait;
use resources::Status;
use store_contract::{Error, KeyRange};
use tokio::sync::Mutex;

use super::api::GROUP;
use super::rights::{Rights, path_of};

/// The journal as the user of a request may see it. Only rights for the whole cluster reach a namespace's predecessors.
pub(super) async fn view(call: &Call) -> Result<View<'_>, Status> {
    let view = call.state.journal.view().await.map_err(refused)?;
    let known = Mutex::new(Known { rights: Rights::of(call), tenures: HashMap::new() });
    Ok(view.limited_to(Box::new(UserSight { call, known })))
}

struct UserSight<'c> {
    call: &'c Call,
    known: Mutex<Known<'c>>,
}

struct Known<'c> {
    rights: Rights<'c>,
    /// By the name of the namespace.
    tenures: HashMap<String, Vec<Tenure>>,
}

#[async_trait]
impl Sight for UserSight<'_> {
    async fn includes(&self, view: &View<'_>, record: &Record) -> Result<bool, Error> {
        let name = record.scope();
        let mut known = self.known.lock().await;
        if name.is_empty() || self.reaches_all_namespaces(&mut known.rights, record).await {
            return Ok(true);
        }
        if !known.tenures.contains_key(name) {
            known.tenures.insert(name.to_owned(), self.tenures(view, name).await?);
        }
        Ok(known.tenures[name].iter().any(|tenure| tenure.contains(record)))
    }
}

impl UserSight<'_> {
    /// True if neither the right to the history nor that to the record's object depends on a namespace.
    async fn reaches_all_namespaces(&self, rights: &mut Rights<'_>, record: &Record) -> bool {
        // The list of volumes quotes changes.
        let own =
            if self.call.path.plural == "volumes" { "changes" } else { &self.call.path.plural };
        if !rights.may(self.call.verb, &ResourcePath::new(GROUP, "v1", own, "", "")).await {
            return false;
        }
        let verbs: &[_] =
            if self.call.verb == "deletecollection" { &["delete"] } else { &["list", "get"] };
        for verb in verbs {
            let path = ResourcePath { namespace: String::new(), ..path_of(&record.into(), verb) };
            if rights.may(verb, &path).await {
                return true;
            }
        }
        false
    }

    /// The tenures of the present namespace of this name, or else of the last one.
    async fn tenures(&self, view: &View<'_>, name: &str) -> Result<Vec<Tenure>, Error> {
        let registry = &self.call.state.registry;
        let Some(kind) = registry.resource("", "namespaces") else { return Ok(Vec::new()) };
        let key = KeyRange::single(kind.key("", name));
        let stored = registry.storage.range_at(key, view.revision, 0).await?.kvs.pop();
        let created = stored.map(|stored| stored.create_revision);
        let mut cursor = view.search(Search::of([Term::object("", name)]));
        let mut milestones = Vec::new();
        while let Some(record) = cursor.next_of_all().await? {
            let is_milestone = record.action() == Action::Created || record.ends_object();
            if is_milestone && record.is("", "namespaces") && record.name == name {
                let is_creation = record.action() == Action::Created;
                milestones.push(Milestone {
                    revision: record.revision,
                    uid: record.uid,
                    is_creation,
                });
            }
        }
        Ok(tenures(created, &milestones, view.reach(Some(name)).recorded))
    }
}

/// The creation or the end of a namespace.
struct Milestone {
    revision: i64,
    uid: String,
    is_creation: bool,
}

/// A span in which a name has had one UID. An undo gives a deleted namespace a further one.
struct Tenure {
    revisions: RangeInclusive<i64>,
    /// Microseconds of Unix time. Bounds a tenure whose creation the journal lacks.
    since: i64,
}

impl Tenure {
    fn contains(&self, record: &Record) -> bool {
        self.revisions.contains(&record.revision) && record.time >= self.since
    }
}

/// `created` is the revision of the present namespace, and `milestones` has the newest first. Before the time `recorded`,
/// the name may have changed hands without a record.
fn tenures(created: Option<i64>, milestones: &[Milestone], recorded: i64) -> Vec<Tenure> {
    let present = created.map(|created| Tenure { revisions: created..=i64::MAX, since: 0 });
    let mut all: Vec<Tenure> = present.into_iter().collect();
    let latest = milestones
        .first()
        .filter(|latest| created.is_none_or(|created| created == latest.revision));
    let Some(latest) = latest else { return all };
    for (index, end) in milestones.iter().enumerate() {
        if end.is_creation || end.uid != latest.uid {
            continue;
        }
        all.push(match milestones.get(index + 1) {
            Some(start) if start.is_creation && start.uid == end.uid => {
                Tenure { revisions: start.revision..=end.revision, since: 0 }
            }
            other => {
                let first = other.map_or(0, |other| other.revision + 1);
                Tenure { revisions: first..=end.revision, since: recorded }
            }
        });
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_has_only_the_revisions_of_its_uid() {
        // `+a` creates the UID a, and `-a` ends it, at the revisions 10, 20 and so on. A record's time is its revision.
        for (journal, created, recorded, reached) in [
            ("", Some(20), 0, &[25, 35, 45, 55][..]),
            ("+a -a +b", Some(30), 0, &[35, 45, 55]),
            ("+a -a +a", Some(30), 0, &[15, 35, 45, 55]),
            ("+a -a +b -b +a", Some(50), 0, &[15, 55]),
            ("+a -a +b -b", None, 0, &[35]),
            // The first creation has expired.
            ("-a +a", Some(20), 0, &[5, 25, 35, 45, 55]),
            // The name has changed hands while the history was off.
            ("+a -a", Some(40), 0, &[45, 55]),
            ("+a -b +b", Some(30), 18, &[35, 45, 55]),
            ("", None, 0, &[]),
        ] {
            let milestone = |(index, word): (usize, &str)| Milestone {
                revision: 10 * (index as i64 + 1),
                uid: word[1..].to_owned(),
                is_creation: word.starts_with('+'),
            };
            let mut milestones: Vec<_> =
                journal.split_whitespace().enumerate().map(milestone).collect();
            milestones.reverse();
            let all = tenures(created, &milestones, recorded);
            let mut revisions = vec![5, 15, 25, 35, 45, 55];
            revisions.retain(|revision| {
                let record = Record { revision: *revision, time: *revision, ..Record::default() };
                all.iter().any(|tenure| tenure.contains(&record))
            });
            assert_eq!(revisions, reached, "{journal}");
        }
    }
}
