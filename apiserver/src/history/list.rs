//! The list of changes.
//!
//! | parameter | meaning |
//! |---|---|
//! | `object`, `user` | Only the changes of `KIND/NAME`, or by this user. |
//! | `sinceSeconds`, `before`, `limit` | The greatest age, the change at which the last page has ended, and the page's size. |
//! | `all` | Also the changes by controllers, and each object of a request for many. |
//! | `values` | Also the whole objects before and after. |

use std::collections::{HashMap, HashSet};

use apiserver_core::call::Call;
use apiserver_core::journal::{Action, Record, Search, Term, View};
use apiserver_core::registry::refused;
use base::order::Order;
use bytes::Bytes;
use resources::Status;
use serde_json::Value;

use super::api::{Change, Changes, MAX_LIMIT};
use super::causes::{Causes, without_value};
use super::fields::{self, hide_secrets};
use super::rights::Rights;
use super::selection::Selection;
use super::states::{States, recorded_part};

const DEFAULT_LIMIT: usize = 50;
/// A page ends once its former values have this size.
const MAX_PAGE_BYTES: usize = 16 << 20;
/// Counted for a value that lies apart from its record.
const LARGE_BYTES: usize = 1 << 20;

/// A record that is listed.
struct Line {
    record: Record,
    cause: Option<Record>,
    /// The keys of the objects that it stands for.
    batch: HashSet<Bytes>,
}

struct Listing<'v> {
    call: &'v Call,
    view: &'v View<'v>,
    selection: Selection,
    causes: Causes<'v>,
    rights: Rights<'v>,
    /// True if a request has one line, whatever followed from it.
    folds: bool,
}

pub(super) async fn list(call: &Call) -> Result<Changes, Status> {
    let view = &call.state.journal.view().await.map_err(refused)?;
    let selection = Selection::of(call)?;
    let folds = !call.query.flag("all") && selection.object.is_none();
    let mut listing = Listing {
        call,
        view,
        selection,
        causes: Causes::new(view),
        rights: Rights::of(call),
        folds,
    };
    let (lines, before) = listing.page().await?;
    if let Some(error) = listing.selection.object.as_ref().and_then(|it| it.unknown_kind())
        && lines.is_empty()
    {
        return Err(error);
    }
    let items = listing.describe(&lines).await?;
    Ok(Changes { items, before, recording: call.state.journal.settings.is_on })
}

impl Listing<'_> {
    /// The lines, and the bound of the next page.
    async fn page(&mut self) -> Result<(Vec<Line>, Option<i64>), Status> {
        let query = &self.call.query;
        let limit = query.integer("limit")?.and_then(|limit| usize::try_from(limit).ok());
        let limit = limit.unwrap_or(DEFAULT_LIMIT).clamp(1, MAX_LIMIT);
        let now = self.call.state.registry.sources.now().as_microsecond();
        let since = query
            .integer("sinceSeconds")?
            .map(|age| now.saturating_sub(age.saturating_mul(1_000_000)));
        let any = || if self.folds { Search::of([Term::by_client()]) } else { Search::all() };
        let search = self.selection.search().unwrap_or_else(any).since(since.unwrap_or(0));
        let mut cursor =
            self.view.search(search.before(query.integer("before")?.unwrap_or(i64::MAX)));
        let (mut lines, mut batches, mut bytes) =
            (Vec::<Line>::new(), HashMap::<_, usize>::new(), 0);
        while let Some(record) =
            cursor.find(|it| self.selection.matches(it)).await.map_err(refused)?
        {
            let Some(line) = self.line(record).await? else { continue };
            let record = &line.record;
            let batch =
                (self.folds && record.batch != 0).then(|| (record.batch, record.user.clone()));
            if let Some(known) = batch.as_ref().and_then(|it| lines.get_mut(*batches.get(it)?)) {
                known.batch.insert(record.key.clone());
                (known.record, known.cause) = (line.record, line.cause);
                continue;
            }
            if lines.len() == limit || bytes > MAX_PAGE_BYTES {
                return Ok((lines, Some(record.revision + 1)));
            }
            bytes += record.former.len() + if record.large.is_empty() { 0 } else { LARGE_BYTES };
            batches.extend(batch.map(|batch| (batch, lines.len())));
            lines.push(line);
        }
        Ok((lines, None))
    }

    /// `None` if the record is not shown.
    async fn line(&mut self, record: Record) -> Result<Option<Line>, Status> {
        // Asked for a controller's changes, the list has them.
        let hides_effects = self.folds && self.selection.user.is_none();
        let hides_sequels = !self.call.query.flag("all");
        if hides_effects && !record.is_by_client() || hides_sequels && record.is_sequel() {
            return Ok(None);
        }
        if !self.may_read(&record).await {
            return Ok(None);
        }
        let mut cause = self.causes.root(&record).await?;
        if let Some(root) = &cause
            && !self.may_read(root).await
        {
            cause = None;
        }
        let batch = HashSet::from([record.key.clone()]);
        Ok((!hides_effects || cause.is_none()).then_some(Line { record, cause, batch }))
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

    async fn describe(&mut self, lines: &[Line]) -> Result<Vec<Change>, Status> {
        let states = States { registry: &self.call.state.registry, view: self.view };
        let has_values = self.call.query.flag("values");
        let records = lines.iter().map(|line| &line.record);
        let compared =
            Vec::from_iter(records.filter(|it| has_values || it.action() == Action::Updated));
        let (later, mut changes) = (states.later(&compared).await?, Vec::new());
        for Line { record, cause, batch } in lines {
            let before = states.before(record).await?;
            let after = match later.get(&record.revision) {
                Some(later) => states.after(record, later).await?,
                None => None,
            };
            let resource = (&*record.group, &*record.resource);
            let mut change = Change {
                cause: cause.as_ref().map(|cause| Box::new(cause.into())),
                others: batch.len() - 1 + self.count_effects(record).await?,
                erased: before.is_none() && record.action() != Action::Created,
                ..record.into()
            };
            if let (Action::Updated, Some(before), Some(after)) = (record.action(), &before, &after)
            {
                (change.fields, change.more_fields) =
                    fields::changed(resource, Some(&recorded_part(before)), &recorded_part(after));
            }
            if has_values {
                let shown = |object: Value| hide_secrets(resource, object);
                (change.before, change.after) = (before.map(shown), after.map(shown));
            }
            changes.push(change);
        }
        changes.order_by_key(|change| -change.id);
        Ok(changes)
    }

    /// The number of objects that were deleted because of this record.
    async fn count_effects(&mut self, record: &Record) -> Result<usize, Status> {
        let all = match self.causes.with_effects(vec![record.clone()], without_value).await {
            // Too many for an undo must not hide the change.
            Err(status) if status.code == 413 => return Ok(0),
            all => all?,
        };
        let mut count = 0;
        for effect in all.values().filter(|it| it.begins_deletion() && it.uid != record.uid) {
            count += usize::from(self.may_read(effect).await);
        }
        Ok(count)
    }
}
