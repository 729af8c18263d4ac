//! Random request generator of a simulated client.

use std::collections::BTreeMap;

use crate::history::{
    Body, Compare, CompareResult, Delete, Op, Outcome, Put, Range, Request, Response, Target, Txn,
};
use crate::simulation::Random;

/// Relative frequencies of a client's requests.
#[derive(Clone, Debug)]
pub struct Profile {
    /// Keys that clients share.
    pub keys: u64,
    pub get: u32,
    pub range: u32,
    pub old_range: u32,
    pub put: u32,
    pub delete: u32,
    pub delete_range: u32,
    pub txn: u32,
    /// An update or deletion with a `mod_revision` compare, as in kube-apiserver.
    pub guarded: u32,
    pub lease: u32,
    pub compact: u32,
    /// The share of serializable reads.
    pub serializable: f64,
}

impl Default for Profile {
    fn default() -> Self {
        Self {
            keys: 8,
            get: 20,
            range: 8,
            old_range: 4,
            put: 25,
            delete: 6,
            delete_range: 1,
            txn: 10,
            guarded: 16,
            lease: 9,
            compact: 1,
            serializable: 0.2,
        }
    }
}

/// The generator. It updates its state from the answers.
#[derive(Debug)]
pub struct RequestGenerator {
    client: u64,
    profile: Profile,
    random: Random,
    values: u64,
    /// The greatest revision in an answer.
    revision: i64,
    /// The last seen `mod_revision` by key, 0 for a missing key.
    seen: BTreeMap<String, i64>,
    /// Leases of this client's.
    leases: Vec<i64>,
    granted: i64,
}

/// Greatest number of leases of one client.
const MAX_LEASES: usize = 3;
const MIN_TTL: u64 = 1;
const MAX_TTL: u64 = 5;

/// Length of a padded value: more than a member keeps on its heap.
const PADDED_BYTES: usize = 400;

/// Pads every third value of a client, so that members keep it in their file of values. The padding
/// repeats the value, so no part of one passes for that of another.
pub fn padded(value: String, number: u64) -> String {
    if !number.is_multiple_of(3) {
        return value;
    }
    format!("{value}.").repeat(PADDED_BYTES.div_ceil(value.len() + 1))
}

/// A write that takes `bytes` in the log and changes nothing, so that no history needs to record it.
pub fn ballast(bytes: usize) -> Request {
    let put = Put { key: "ballast".into(), value: ".".repeat(bytes), ..Put::default() };
    Request::Txn(Txn { compares: Vec::new(), success: Vec::new(), failure: vec![Op::Put(put)] })
}

impl RequestGenerator {
    pub fn new(client: u64, profile: Profile, random: Random) -> Self {
        Self {
            client,
            profile,
            random,
            values: 0,
            revision: 0,
            seen: BTreeMap::new(),
            leases: Vec::new(),
            granted: 0,
        }
    }

    /// The next request.
    pub fn draw(&mut self) -> Request {
        let profile = &self.profile;
        let weights = [
            profile.get,
            profile.range,
            profile.old_range,
            profile.put,
            profile.delete,
            profile.delete_range,
            profile.txn,
            profile.guarded,
            profile.lease,
            profile.compact,
        ];
        match self.random.weighted(&weights) {
            0 => Request::Range(self.get()),
            1 => Request::Range(self.range(0)),
            2 => self.old_range(),
            3 => Request::Put(self.put(0)),
            4 => {
                Request::Delete(Delete { key: self.key(), end: None, prev_kv: self.random_bool() })
            }
            5 => {
                let (key, end) = self.span();
                Request::Delete(Delete { key, end: Some(end), prev_kv: self.random_bool() })
            }
            6 => Request::Txn(self.txn()),
            7 => Request::Txn(self.guarded()),
            8 => self.lease(),
            _ => Request::Compact { revision: self.compact_revision() },
        }
    }

    /// Updates the state from an answer.
    pub fn update(&mut self, request: &Request, outcome: &Outcome) {
        if let (Request::LeaseRevoke { id }, _) = (request, outcome) {
            self.leases.retain(|lease| lease != id);
        }
        let Outcome::Done(Response { revision, body }) = outcome else { return };
        self.revision = self.revision.max(*revision);
        match (request, body) {
            (Request::LeaseGrant { .. }, Body::LeaseGrant { id, .. }) => self.leases.push(*id),
            (Request::LeaseKeepAlive { id }, Body::LeaseKeepAlive { ttl: 0, .. }) => {
                self.leases.retain(|lease| lease != id);
            }
            (Request::Range(range), Body::Range { kvs, .. }) if range.end.is_none() => {
                let seen = kvs.first().map_or(0, |kv| kv.mod_revision);
                self.seen.insert(range.key.clone(), seen);
            }
            (Request::Put(put), Body::Put { .. }) => {
                self.seen.insert(put.key.clone(), *revision);
            }
            (Request::Txn(txn), Body::Txn { succeeded: true, .. }) => {
                for op in &txn.success {
                    match op {
                        Op::Put(put) => _ = self.seen.insert(put.key.clone(), *revision),
                        Op::Delete(delete) => _ = self.seen.insert(delete.key.clone(), 0),
                        Op::Range(_) => {}
                    }
                }
            }
            _ => {}
        }
    }

    fn random_bool(&mut self) -> bool {
        self.random.happens(0.5)
    }

    fn key(&mut self) -> String {
        let key = self.random.within(0..self.profile.keys);
        format!("k{key:02}")
    }

    /// Two different keys, in order.
    fn span(&mut self) -> (String, String) {
        let low = self.random.within(0..self.profile.keys);
        let high = self.random.within(low..self.profile.keys) + 1;
        (format!("k{low:02}"), format!("k{high:02}"))
    }

    /// A unique value.
    fn value(&mut self) -> String {
        self.values += 1;
        padded(format!("c{}v{}", self.client, self.values), self.values)
    }

    fn get(&mut self) -> Range {
        let key = self.key();
        let serializable = self.random.happens(self.profile.serializable);
        Range { key, serializable, ..Range::default() }
    }

    fn range(&mut self, revision: i64) -> Range {
        let (key, end) =
            if self.random_bool() { self.span() } else { ("\0".to_owned(), "\0".to_owned()) };
        let limit = if self.random.happens(0.3) { self.random.within(1..4) as i64 } else { 0 };
        let serializable = self.random.happens(self.profile.serializable);
        Range { key, end: Some(end), revision, limit, serializable }
    }

    fn old_range(&mut self) -> Request {
        let back = self.random.magnitude(1..60) as i64;
        let revision = (self.revision - back).max(0);
        Request::Range(self.range(revision))
    }

    fn put(&mut self, lease: i64) -> Put {
        Put { key: self.key(), value: self.value(), lease, prev_kv: self.random_bool() }
    }

    fn compact_revision(&mut self) -> i64 {
        let back = self.random.magnitude(1..40) as i64;
        (self.revision - back + 1).max(1)
    }

    fn compare(&mut self, key: String) -> Compare {
        let seen = self.seen.get(&key).copied().unwrap_or(0);
        let all = [
            CompareResult::Equal,
            CompareResult::NotEqual,
            CompareResult::Greater,
            CompareResult::Less,
        ];
        let result = *self.random.pick(&all).expect("there are some");
        let target = match self.random.index(5) {
            0 => Target::ModRevision(seen),
            1 => Target::CreateRevision(0),
            2 => Target::Version(self.random.within(0..4) as i64),
            3 => Target::Lease(0),
            _ => {
                let (client, value) = (self.random.within(1..4), self.random.within(1..20));
                Target::Value(padded(format!("c{client}v{value}"), value))
            }
        };
        Compare { key, result, target }
    }

    fn txn(&mut self) -> Txn {
        let compares = (0..self.random.index(3))
            .map(|_| {
                let key = self.key();
                self.compare(key)
            })
            .collect();
        Txn { compares, success: self.ops(), failure: self.ops() }
    }

    /// Operations without conflicts between their keys.
    fn ops(&mut self) -> Vec<Op> {
        let mut ops = Vec::new();
        let mut written = Vec::new();
        for _ in 0..self.random.index(4) {
            let key = self.key();
            if self.random.happens(0.3) {
                ops.push(Op::Range(Range { key, ..Range::default() }));
            } else if !written.contains(&key) {
                written.push(key.clone());
                ops.push(if self.random.happens(0.7) {
                    Op::Put(Put { key, value: self.value(), prev_kv: self.random_bool(), lease: 0 })
                } else {
                    Op::Delete(Delete { key, end: None, prev_kv: self.random_bool() })
                });
            }
        }
        ops
    }

    fn guarded(&mut self) -> Txn {
        let key = self.key();
        let seen = self.seen.get(&key).copied().unwrap_or(0);
        let guard = Compare {
            key: key.clone(),
            result: CompareResult::Equal,
            target: Target::ModRevision(seen),
        };
        let write = if seen > 0 && self.random.happens(0.25) {
            Op::Delete(Delete { key: key.clone(), ..Delete::default() })
        } else {
            Op::Put(Put { key: key.clone(), value: self.value(), ..Put::default() })
        };
        let read = Op::Range(Range { key, ..Range::default() });
        Txn { compares: vec![guard], success: vec![write], failure: vec![read] }
    }

    fn lease(&mut self) -> Request {
        if self.leases.is_empty() || (self.leases.len() < MAX_LEASES && self.random.happens(0.3)) {
            self.granted += 1;
            let id = (self.client as i64) * 1_000_000 + self.granted;
            return Request::LeaseGrant {
                id,
                ttl: self.random.within(MIN_TTL..MAX_TTL + 1) as i64,
            };
        }
        let id = *self.random.pick(&self.leases).expect("there are some");
        match self.random.weighted(&[5, 8, 1]) {
            0 => Request::Put(self.put(id)),
            1 => Request::LeaseKeepAlive { id },
            _ => Request::LeaseRevoke { id },
        }
    }
}
