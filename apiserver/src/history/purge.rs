//! The erasure of former values. The records stay, so that no purge hides who has changed what.

use std::collections::HashMap;

use apiserver_core::call::Call;
use apiserver_core::journal::{Editor, Journal, Losses, Record, Search, Term, View};
use apiserver_core::registry::refused;
use async_trait::async_trait;
use bytes::Bytes;
use resources::Status;

use super::api::Purged;
use super::rights::Rights;
use super::selection::Selection;

struct Eraser<'c> {
    journal: &'c Journal,
    view: View<'c>,
    selection: Selection,
    rights: Rights<'c>,
    is_dry_run: bool,
    purged: Purged,
    /// The objects that may lose only some of their values.
    keys: HashMap<Bytes, Term>,
    losses: Losses,
}

#[async_trait]
impl Editor for Eraser<'_> {
    async fn edit(&mut self, record: &Record) -> Result<Option<Bytes>, store_contract::Error> {
        if !self.selection.matches(record) || !self.view.shows(record).await? {
            return Ok(None);
        }
        if !self.rights.reach("delete", record).await {
            self.purged.forbidden += usize::from(self.rights.reach("list", record).await);
            return Ok(None);
        }
        if self.purged.values == 0 && !self.is_dry_run {
            self.journal.begin_purge().await?;
        }
        self.purged.values += 1;
        self.losses.add_value(record);
        if self.is_dry_run && self.selection.user.is_some() {
            let term = Term::object(&record.namespace, &record.name);
            self.keys.insert(Bytes::copy_from_slice(&record.key), term);
        }
        Ok((!self.is_dry_run).then(Bytes::new))
    }
}

pub(super) async fn purge(call: &Call) -> Result<Purged, Status> {
    let (journal, is_dry_run) = (&call.state.journal, call.delete_options()?.dry_run);
    let (selection, rights) = (Selection::of(call)?, Rights::of(call));
    let search = selection.search().unwrap_or_else(Search::all);
    let mut eraser = Eraser {
        journal,
        view: super::tenure::view(call).await?,
        selection,
        rights,
        is_dry_run: true,
        purged: Purged::default(),
        keys: HashMap::new(),
        losses: Losses::default(),
    };
    journal.rewrite(&search, &mut eraser).await.map_err(refused)?;
    if is_dry_run {
        return Ok(eraser.purged);
    }
    if eraser.purged.values > 0 {
        let selection = &eraser.selection;
        let is_purged = |record: &Record| selection.matches(record);
        journal.detach(&eraser.keys, &is_purged).await.map_err(refused)?;
        journal.note(&eraser.losses).await.map_err(refused)?;
        eraser.is_dry_run = false;
        eraser.purged = Purged::default();
        eraser.purged.values = journal.rewrite(&search, &mut eraser).await.map_err(refused)?;
        // More changes may have come since the dry run.
        journal.note(&eraser.losses).await.map_err(refused)?;
    }
    journal.end_purge(eraser.purged.values).await.map_err(refused)?;
    Ok(eraser.purged)
}
