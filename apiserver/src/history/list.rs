//! The list of changes.
//!
//! | parameter | meaning |
//! |---|---|
//! | `object`, `user` | Only the changes of `KIND/NAME`, or by this user. |
//! | `kind`, `verb`, `excludeUser` | Only these kinds or verbs, and not these users. Each may be repeated. |
//! | `sinceSeconds` or `sinceTime`, `untilSeconds` or `untilTime` | The span of time, by ages or in RFC 3339. |
//! | `before`, `limit` | The change at which the last page has ended, and the page's size. |
//! | `fold` | One item for a command, and for a run of repeats. Without it, an item is a request. |
//! | `maxRepeats` | The number of folded repeats at which the page ends. |
//! | `change` | Only this change, unabridged, with the rest of its command. |
//! | `all` | Also the changes by controllers, and each object of a request for many. |
//! | `values` | Also the whole objects before and after. |
//! | `health` | Also the times at which the workloads have worked. |

use std::collections::HashMap;

use apiserver_core::call::Call;
use apiserver_core::journal::{Action, Record, Search, Term, View};
use apiserver_core::registry::refused;
use base::order::Order;
use resources::Status;
use resources::status::Reason;

use super::api::{Change, Changes, MAX_LIMIT, Reach};
use super::causes::{Causes, without_value};
use super::describe::Describer;
use super::filter::{Filter, time_text};
use super::fold::{Entry, Page, Repeated, Unit};
use super::rights::Rights;
use super::selection::Selection;
use super::states::States;
use super::undo::Command;

const DEFAULT_LIMIT: usize = 50;

struct Listing<'v> {
    call: &'v Call,
    view: &'v View<'v>,
    selection: Selection,
    filter: Filter,
    causes: Causes<'v>,
    rights: Rights<'v>,
}

pub(super) async fn list(call: &Call) -> Result<Changes, Status> {
    let view = &super::tenure::view(call).await?;
    let mut listing = Listing {
        call,
        view,
        selection: Selection::of(call)?,
        filter: Filter::from_call(call)?,
        causes: Causes::new(view),
        rights: Rights::of(call),
    };
    let mut changes = if let Some(change) = call.query.integer("change")? {
        let entry = listing.single(change).await?;
        Changes { items: listing.describe(&[entry], &HashMap::new()).await?, ..Changes::default() }
    } else {
        listing.check_kinds().await?;
        listing.page().await?
    };
    if let Some(error) = listing.selection.object.as_ref().and_then(|it| it.unknown_kind())
        && changes.items.is_empty()
    {
        return Err(error);
    }
    if call.query.flag("health") {
        changes.health = Some(
            super::health::readable(call, view, &listing.selection, &mut listing.rights).await?,
        );
    }
    let reach = view.reach(Some(&*call.path.namespace).filter(|it| !it.is_empty()));
    changes.reach =
        Some(Reach { complete: time_text(reach.complete), deletions: time_text(reach.deletions) });
    changes.recording = call.state.journal.settings.is_on;
    Ok(changes)
}

impl Listing<'_> {
    /// Refuses a misspelt kind, which would look like one without changes.
    async fn check_kinds(&self) -> Result<(), Status> {
        for kind in &self.filter.kinds {
            let Some(error) = kind.unknown() else { continue };
            let mut cursor = self.view.search(self.selection.search().unwrap_or_else(Search::all));
            cursor.find(|it| kind.matches(it)).await.map_err(refused)?.ok_or(error)?;
        }
        Ok(())
    }

    fn unit(&self) -> Unit {
        let query = &self.call.query;
        match &self.selection.object {
            _ if query.flag("all") => Unit::Record,
            None if query.flag("fold") => Unit::Command,
            None => Unit::Request,
            Some(_) if query.flag("fold") => Unit::Run,
            Some(_) => Unit::Record,
        }
    }

    /// The items of a page, and the place at which it ends.
    async fn page(&mut self) -> Result<Changes, Status> {
        let query = &self.call.query;
        let max_repeats = query.integer("maxRepeats")?.unwrap_or(i64::MAX).max(1);
        let limit = query.integer("limit")?.and_then(|limit| usize::try_from(limit).ok());
        let mut page = Page::new(self.unit(), limit.unwrap_or(DEFAULT_LIMIT).clamp(1, MAX_LIMIT));
        let hides_sequels = !query.flag("all");
        // Asked for an object, a user or a kind, the list has what controllers have done.
        let hides_effects = hides_sequels
            && self.selection.object.is_none()
            && self.selection.user.is_none()
            && self.filter.kinds.is_empty();
        let any = || if hides_effects { Search::of([Term::by_client()]) } else { Search::all() };
        let search = self.selection.search().unwrap_or_else(any).since(self.filter.since);
        let mut cursor =
            self.view.search(search.before(query.integer("before")?.unwrap_or(i64::MAX)));
        let mut changes = Changes::default();
        while let Some(record) = cursor.next().await.map_err(refused)? {
            let is_hidden = !self.selection.matches(&record)
                || !self.filter.matches(&record)
                || hides_effects && !record.is_by_client()
                || hides_sequels && record.is_sequel()
                || !self.may_read(&record).await
                || hides_effects && self.cause(&record).await?.is_some();
            if is_hidden {
                continue;
            }
            let next = record.revision + 1;
            changes.stopped_at = (page.folded == max_repeats).then(|| time_text(record.time));
            if changes.stopped_at.is_some() || !page.add(record) {
                changes.before = Some(next);
                break;
            }
        }
        changes.items = self.describe(&page.entries, &page.repeats).await?;
        Ok(changes)
    }

    /// One change, with the others of its command and their effects.
    async fn single(&mut self, change: i64) -> Result<Entry, Status> {
        let named = match self.view.record(change).await.map_err(refused)? {
            Some(it) if self.selection.matches(&it) && self.rights.reach("get", &it).await => it,
            _ => {
                let place = match &*self.selection.namespace {
                    "" => String::new(),
                    namespace => format!(" of the namespace {namespace}"),
                };
                let message =
                    format!("the history{place} has no change {change} that you may read");
                return Err(Status::new(404, Reason::NotFound, message));
            }
        };
        let records = match self.command_with_effects(&named).await {
            // Too many for an undo must not hide the change.
            Err(status) if status.code == 413 => Vec::new(),
            records => records?,
        };
        let mut entry = Entry::new(named);
        for record in records {
            if record.revision == change || record.is_sequel() || !self.may_read(&record).await {
                continue;
            }
            entry.add_object(&record);
            if entry.title.is_empty() {
                entry.title.clone_from(&record.title);
            }
            if entry.shown.len() < MAX_LIMIT {
                entry.shown.push(record);
            } else {
                entry.omitted += 1;
            }
        }
        Ok(entry)
    }

    async fn command_with_effects(&mut self, named: &Record) -> Result<Vec<Record>, Status> {
        let command = Command::around(self.view, named).await?;
        let all = self.causes.with_effects(command.records, |record| record).await?;
        Ok(all.into_values().collect())
    }

    /// The deletion that a record follows from, if the user may read it.
    async fn cause(&mut self, record: &Record) -> Result<Option<Record>, Status> {
        let Some(root) = self.causes.root(record).await? else { return Ok(None) };
        Ok(self.may_read(&root).await.then_some(root))
    }

    async fn may_read(&mut self, record: &Record) -> bool {
        let is_named = self.selection.object.as_ref().is_some_and(|it| it.matches(record));
        // A user who may read a namespace knows its name.
        let verb =
            if is_named || record.is("", "namespaces") && record.name == self.selection.namespace {
                "get"
            } else {
                "list"
            };
        self.rights.reach(verb, record).await
    }

    async fn describe(
        &mut self,
        entries: &[Entry],
        repeats: &HashMap<i64, Repeated>,
    ) -> Result<Vec<Change>, Status> {
        let states = States { registry: &self.call.state.registry, view: self.view };
        let has_values = self.call.query.flag("values");
        let is_single = self.call.query.get("change").is_some();
        let mut compared = Vec::new();
        for entry in entries {
            compared.extend(entry.shown.first().filter(|_| has_values || is_single));
            compared.extend(entry.shown.iter().filter(|it| it.action() == Action::Updated));
        }
        let describer = Describer { states, later: states.later(&compared).await?, repeats };
        let mut changes = Vec::new();
        for entry in entries {
            let Some((head, rest)) = entry.shown.split_first() else { continue };
            let mut change = if is_single {
                describer.whole(head).await?
            } else {
                describer.brief(head).await?
            };
            if has_values {
                describer.add_values(head, &mut change).await?;
            }
            change.cause = self.cause(head).await?.as_ref().map(|cause| Box::new(cause.into()));
            change.others = entry.others() + self.count_effects(entry).await?;
            change.command.clone_from(&entry.title);
            // With the time of its beginning, `undo --to` goes back to before the whole command.
            change.time = time_text(head.time.min(entry.oldest.time));
            change.more_parts = entry.omitted;
            for record in rest {
                change.parts.push(describer.brief(record).await?);
            }
            changes.push(change);
        }
        changes.order_by_key(|change| -change.id);
        Ok(changes)
    }

    /// The number of further objects that were deleted because of this entry.
    async fn count_effects(&mut self, entry: &Entry) -> Result<usize, Status> {
        let first = [&entry.shown[..], &entry.omitted_deletions[..]].concat();
        let all = match self.causes.with_effects(first, without_value).await {
            // Too many for an undo must not hide the change.
            Err(status) if status.code == 413 => return Ok(0),
            all => all?,
        };
        let mut count = 0;
        for effect in all.values() {
            if effect.begins_deletion() && !entry.keys.contains(&effect.key) {
                count += usize::from(self.may_read(effect).await);
            }
        }
        Ok(count)
    }
}
