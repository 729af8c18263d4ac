//! Searches in the journal as it was at one revision, from the newest record backwards.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use base::order::Order;
use bytes::Bytes;
use store_contract::{Error, KeyRange, KeyValue, RangeRequest, RangeResponse};

use super::chain::Remembered;
use super::gaps::Gap;
use super::keys::{Folder, PackName, numbers};
use super::memory::Reservation;
use super::pack;
use super::reach::{Losses, Reach};
use super::record::Record;
use super::sifted::Sifted;
use super::term::{Term, has_any};
use super::write::Journal;

/// Packs that a view keeps expanded. The searches of one request mostly read the same few.
const EXPANDED: usize = 8;

/// The part of the journal that a view's user may see. The searches find nothing else.
#[async_trait]
pub trait Sight: Send + Sync {
    /// May read `view` only through [`Cursor::next_of_all`].
    async fn includes(&self, view: &View<'_>, record: &Record) -> Result<bool, Error>;
}

pub struct View<'j> {
    pub(super) journal: &'j Journal,
    pub revision: i64,
    /// The memory of the plan that is made from this view.
    pub memory: Reservation<'j>,
    #[cfg(test)]
    pub(super) pack_reads: std::sync::atomic::AtomicUsize,
    sight: Option<Box<dyn Sight + 'j>>,
    horizon: i64,
    losses: Losses,
    pub(super) remembered: Remembered,
    fresh: Vec<Record>,
    /// With their terms, the oldest first.
    packs: Vec<(PackName, Bytes)>,
    expanded: Mutex<VecDeque<(i64, Arc<Vec<Record>>)>>,
    sifted: Mutex<Sifted>,
}

#[derive(Clone, Debug)]
pub struct Search {
    /// A record has one of them, or seems to. `None` finds all.
    terms: Option<Vec<Term>>,
    /// Revisions, both excluded.
    after: i64,
    before: i64,
    /// Microseconds of Unix time.
    since: i64,
}

impl Search {
    pub fn all() -> Self {
        Self { terms: None, after: 0, before: i64::MAX, since: 0 }
    }

    pub fn of(terms: impl IntoIterator<Item = Term>) -> Self {
        let mut terms = Vec::from_iter(terms);
        terms.order();
        terms.dedup();
        Self { terms: Some(terms), ..Self::all() }
    }

    pub fn after(self, after: i64) -> Self {
        Self { after, ..self }
    }

    pub fn before(self, before: i64) -> Self {
        Self { before, ..self }
    }

    pub fn since(self, since: i64) -> Self {
        Self { since, ..self }
    }

    fn finds(&self, record: &Record) -> bool {
        let has = |wanted: &Vec<Term>| record.terms().any(|it| wanted.binary_search(&it).is_ok());
        (self.after < record.revision && record.revision < self.before)
            && record.time >= self.since
            && self.terms.as_ref().is_none_or(has)
    }

    fn may_find(&self, name: PackName, terms: &[u8]) -> bool {
        (self.after < name.last && name.first < self.before && name.time >= self.since)
            && self.terms.as_ref().is_none_or(|wanted| has_any(terms, wanted))
    }
}

pub struct Cursor<'v> {
    view: &'v View<'v>,
    search: Search,
    /// The packs that are yet to be read.
    packs: &'v [(PackName, Bytes)],
    /// The oldest first. Packs overlap a little, since they are cut by the servers' clocks.
    found: Vec<Record>,
}

impl Journal {
    /// The journal with every change that has been acknowledged.
    pub async fn view(&self) -> Result<View<'_>, Error> {
        let RangeResponse { header, kvs, .. } = self.read(self.keys.all(Folder::Fresh), 0).await?;
        let revision = header.revision;
        let fresh = kvs.iter().filter_map(|kv| pack::single(kv).transpose());
        let fresh = fresh.collect::<Result<_, _>>()?;
        let range = self.keys.all(Folder::Packs);
        let names = RangeRequest { range, revision, keys_only: true, ..RangeRequest::default() };
        let names = self.store.range(names).await?.kvs;
        let terms = self.read(self.keys.all(Folder::Terms), revision).await?.kvs;
        let mut packs = Vec::with_capacity(names.len());
        for name in names.iter().filter_map(|kv| PackName::parse(&kv.key)) {
            if let Ok(at) = terms.binary_search_by_key(&Some([name.last]), |kv| numbers(&kv.key)) {
                packs.push((name, terms[at].value.read()?));
            }
        }
        let (horizon, expanded) = (self.horizon(), Mutex::default());
        let losses = self.ledger(revision).await?.losses;
        let remembered = Remembered::default();
        Ok(View {
            journal: self,
            revision,
            memory: self.settings.plan_memory.reservation(),
            #[cfg(test)]
            pack_reads: 0.into(),
            sight: None,
            horizon,
            losses,
            remembered,
            fresh,
            packs,
            expanded,
            sifted: Mutex::default(),
        })
    }

    pub(super) async fn read(
        &self,
        range: KeyRange,
        revision: i64,
    ) -> Result<RangeResponse, Error> {
        self.store.range(RangeRequest { range, revision, ..RangeRequest::default() }).await
    }
}

impl<'j> View<'j> {
    pub fn limited_to(mut self, sight: Box<dyn Sight + 'j>) -> Self {
        self.sight = Some(sight);
        self
    }

    /// True if the view's [`Sight`] includes a record.
    pub async fn shows(&self, record: &Record) -> Result<bool, Error> {
        match &self.sight {
            Some(sight) => sight.includes(self, record).await,
            None => Ok(true),
        }
    }

    pub fn search(&self, search: Search) -> Cursor<'_> {
        let search = Search { since: search.since.max(self.horizon), ..search };
        let mut cursor = Cursor { view: self, search, packs: &self.packs, found: Vec::new() };
        cursor.take_from(&self.fresh);
        cursor
    }

    pub(super) fn packs_for(&self, search: &Search) -> Vec<PackName> {
        let found = self.packs.iter().filter(|(name, terms)| search.may_find(*name, terms));
        found.map(|(name, _)| *name).collect()
    }

    pub async fn record(&self, revision: i64) -> Result<Option<Record>, Error> {
        let (after, before) = (revision.saturating_sub(1), revision.saturating_add(1));
        self.search(Search::all().after(after).before(before)).next().await
    }

    /// The reach for a namespace and its objects, or for the whole cluster.
    pub fn reach(&self, namespace: Option<&str>) -> Reach {
        self.losses.reach(namespace).narrowed(Reach::since(self.horizon))
    }

    /// The first gap that ends after this time.
    pub fn gap_after(&self, time: i64) -> Option<Gap> {
        self.losses.gaps.iter().find(|gap| time < gap.end).copied()
    }

    /// The next record of the same key.
    pub(super) async fn successor(&self, record: &Record) -> Result<Option<Record>, Error> {
        let next_among = |records: &[Record], before: i64| {
            let between = record.revision + 1..before;
            let later = records.iter().filter(|it| between.contains(&it.revision));
            later
                .filter(|it| it.key == record.key)
                .min_by_key(|it| it.revision)
                .map(Record::unshared)
        };
        let term = Term::object(&record.namespace, &record.name);
        let mut search = Search::of([term]).after(record.revision);
        let mut next = next_among(&self.fresh, i64::MAX);
        for (name, terms) in &self.packs {
            search.before = next.as_ref().map_or(i64::MAX, |next| next.revision);
            if search.may_find(*name, terms) {
                let sifted = self.sifted().get(name.last, &[term]);
                let records = match sifted {
                    Some(records) => records,
                    None => self.expand(*name).await?,
                };
                next = next_among(&records, search.before).or(next);
            }
        }
        Ok(next)
    }

    pub(super) async fn get(&self, key: Bytes) -> Result<Option<KeyValue>, Error> {
        Ok(self.journal.read(KeyRange::single(key), self.revision).await?.kvs.pop())
    }

    fn sifted(&self) -> MutexGuard<'_, Sifted> {
        self.sifted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records of a pack, among which are all that the search finds.
    async fn candidates(&self, name: PackName, search: &Search) -> Result<Arc<Vec<Record>>, Error> {
        let Some(terms) = &search.terms else { return self.expand(name).await };
        if let Some(records) = self.sifted().get(name.last, terms) {
            return Ok(records);
        }
        let records = self.expand(name).await?;
        Ok(self.sifted().add(name.last, terms, &records).unwrap_or(records))
    }

    async fn expand(&self, name: PackName) -> Result<Arc<Vec<Record>>, Error> {
        #[cfg(test)]
        self.pack_reads.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        let kept = || self.expanded.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, records)) = kept().iter().find(|(last, _)| *last == name.last) {
            return Ok(records.clone());
        }
        // A search through all packs must not keep a thread from other requests.
        tokio::task::yield_now().await;
        let kv = self.get(self.journal.keys.pack(name)).await?;
        let records = Arc::new(kv.as_ref().map(pack::expand).transpose()?.unwrap_or_default());
        let mut kept = kept();
        kept.truncate(EXPANDED - 1);
        kept.push_front((name.last, records.clone()));
        Ok(records)
    }
}

impl Cursor<'_> {
    pub async fn next(&mut self) -> Result<Option<Record>, Error> {
        while let Some(record) = self.next_of_all().await? {
            if self.view.shows(&record).await? {
                return Ok(Some(record));
            }
        }
        Ok(None)
    }

    /// The next record, also if it is out of the view's [`Sight`].
    pub async fn next_of_all(&mut self) -> Result<Option<Record>, Error> {
        while let Some(((name, terms), rest)) = self.packs.split_last()
            && self.found.last().is_none_or(|newest| newest.revision < name.last)
        {
            self.packs = rest;
            if self.search.may_find(*name, terms) {
                let records = self.view.candidates(*name, &self.search).await?;
                self.take_from(&records);
            }
        }
        Ok(self.found.pop().as_ref().map(Record::unshared))
    }

    /// The next record of which `holds` is true.
    pub async fn find(&mut self, holds: impl Fn(&Record) -> bool) -> Result<Option<Record>, Error> {
        loop {
            match self.next().await? {
                Some(record) if !holds(&record) => {}
                found => return Ok(found),
            }
        }
    }

    fn take_from(&mut self, records: &[Record]) {
        self.found.extend(records.iter().filter(|record| self.search.finds(record)).cloned());
        self.found.order_by_key(|record| record.revision);
    }
}
