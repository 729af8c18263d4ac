//! The erasure of former values. The records stay, so that no purge hides who has changed what.

use apiserver_core::call::Call;
use apiserver_core::journal::{Editor, Journal, Record, Search};
use apiserver_core::registry::refused;
use async_trait::async_trait;
use bytes::Bytes;
use resources::Status;

use super::api::Purged;
use super::rights::Rights;
use super::selection::Selection;

struct Eraser<'c> {
    journal: &'c Journal,
    selection: Selection,
    rights: Rights<'c>,
    is_dry_run: bool,
    purged: Purged,
}

#[async_trait]
impl Editor for Eraser<'_> {
    async fn edit(&mut self, record: &Record) -> Result<Option<Bytes>, store_contract::Error> {
        if !self.selection.matches(record) {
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
        Ok((!self.is_dry_run).then(Bytes::new))
    }
}

pub(super) async fn purge(call: &Call) -> Result<Purged, Status> {
    let (journal, is_dry_run) = (&call.state.journal, call.delete_options()?.dry_run);
    let (selection, rights) = (Selection::of(call)?, Rights::of(call));
    let search = selection.search().unwrap_or_else(Search::all);
    let mut eraser = Eraser { journal, selection, rights, is_dry_run, purged: Purged::default() };
    let erased = journal.rewrite(&search, &mut eraser).await.map_err(refused)?;
    if !is_dry_run {
        eraser.purged.values = erased;
        journal.end_purge(erased).await.map_err(refused)?;
    }
    Ok(eraser.purged)
}
