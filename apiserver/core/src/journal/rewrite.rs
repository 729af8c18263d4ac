//! Changes of the former values in stored records: another key of encryption, or a purge.

use std::collections::HashSet;

use async_trait::async_trait;
use bytes::Bytes;
use prost::Message;
use store_contract::{
    Compare, Damaged, DeleteRangeRequest, Error, KeyRange, KeyValue, RangeRequest, RequestOp, Txn,
};

use super::keys::{Folder, PackName};
use super::pack;
use super::read::Search;
use super::record::Record;
use super::write::{Journal, put};

/// At the end of a rotation of keys, each server may compact the store once.
const COMPACTIONS: usize = 5;

#[async_trait]
pub trait Editor: Send {
    /// The new former value of a record that has one, if it is to change. May be asked twice about a record.
    async fn edit(&mut self, record: &Record) -> Result<Option<Bytes>, Error>;

    /// True if the new values may not fit where the old ones are, and get keys of their own.
    fn enlarges(&self) -> bool {
        false
    }
}

impl Journal {
    /// Passes the records that `search` finds, and perhaps others, through `editor`. Returns the number of those that it
    /// has changed.
    pub async fn rewrite(&self, search: &Search, editor: &mut dyn Editor) -> Result<usize, Error> {
        let mut changed = 0;
        for folder in [Folder::Large, Folder::Fresh] {
            let range = self.keys.all(folder);
            let names = RangeRequest { range, keys_only: true, ..RangeRequest::default() };
            for name in self.store.range(names).await?.kvs {
                changed += self.rewrite_key(folder, name.key, editor).await?;
            }
        }
        // Packs come last: a fresh record that escapes into one is met there.
        let mut visited = HashSet::new();
        let mut packs = self.present_packs(search).await?;
        loop {
            let keys = packs.into_iter().map(|name| self.keys.pack(name));
            let round: Vec<Bytes> = keys.filter(|key| visited.insert(key.clone())).collect();
            for key in &round {
                changed += self.rewrite_key(Folder::Packs, key.clone(), editor).await?;
            }
            // Thinning may have moved the records of a pack to another before their turn.
            packs = self.present_packs(search).await?;
            let present: HashSet<Bytes> = packs.iter().map(|name| self.keys.pack(*name)).collect();
            if round.iter().all(|key| present.contains(key)) {
                return Ok(changed);
            }
        }
    }

    /// Outlasts compactions, since a rewrite that began again would not count the records that it has changed.
    async fn present_packs(&self, search: &Search) -> Result<Vec<PackName>, Error> {
        let mut compactions = 0;
        loop {
            match self.view().await {
                Err(Error::Compacted { .. }) if compactions < COMPACTIONS => compactions += 1,
                view => return Ok(view?.packs_for(search)),
            }
        }
    }

    /// Notes that a purge is about to change a record, so that a later one completes it after a crash.
    pub async fn begin_purge(&self) -> Result<(), Error> {
        self.store.put(put(self.keys.purging(), Bytes::new())).await.map(drop)
    }

    /// Lets the store's members erase from their files what purges have replaced, if there is any.
    pub async fn end_purge(&self, erased: usize) -> Result<(), Error> {
        let range = KeyRange::single(self.keys.purging());
        let note = self.read(range.clone(), 0).await?.kvs.pop();
        // Another purge may have taken the note meanwhile.
        if erased > 0 || note.is_some() {
            crate::encryption::order_erasure(&*self.store).await?;
        }
        let Some(note) = note else { return Ok(()) };
        let success = vec![RequestOp::DeleteRange(DeleteRangeRequest { range, prev_kv: false })];
        self.store
            .txn(Txn { compare: vec![Compare::unchanged(&note)], success, failure: Vec::new() })
            .await
            .map(drop)
    }

    async fn rewrite_key(
        &self,
        folder: Folder,
        key: Bytes,
        editor: &mut dyn Editor,
    ) -> Result<usize, Error> {
        // Each round after the first means that another rewrite of this key has succeeded.
        while let Some(kv) = self.read(KeyRange::single(key.clone()), 0).await?.kvs.pop() {
            tokio::task::yield_now().await;
            let (mut records, mut changed) = (records_of(folder, &kv)?, 0);
            for record in records.iter_mut().filter(|record| !record.former.is_empty()) {
                if let Some(former) = editor.edit(record).await? {
                    (record.former, changed) = (former, changed + 1);
                    if editor.enlarges() && folder != Folder::Large {
                        self.put_apart(record).await?;
                    }
                }
            }
            let value = match &records[..] {
                _ if changed == 0 => break,
                [record] if folder != Folder::Packs => record.encode_to_vec().into(),
                _ => pack::compress(records),
            };
            let success = vec![RequestOp::Put(put(key.clone(), value))];
            let txn = Txn { compare: vec![Compare::unchanged(&kv)], success, failure: Vec::new() };
            if self.store.txn(txn).await?.succeeded {
                return Ok(changed);
            }
        }
        Ok(0)
    }
}

fn records_of(folder: Folder, kv: &KeyValue) -> Result<Vec<Record>, Error> {
    match folder {
        Folder::Packs => match pack::expand(kv) {
            Err(Error::Damaged(Damaged::Lost)) => Ok(Vec::new()),
            records => records,
        },
        Folder::Fresh | Folder::Large | Folder::Reach | Folder::Terms => {
            Ok(Vec::from_iter(pack::single(kv)?))
        }
    }
}
