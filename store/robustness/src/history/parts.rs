//! The parts of requests and answers, whatever their kind.

use super::{Event, Op, Put, Range, Request, WatchAnswer};

impl Request {
    /// The operations of both branches of a transaction; other requests have none.
    pub fn ops(&self) -> impl Iterator<Item = &Op> {
        let txn = if let Self::Txn(txn) = self { Some(txn) } else { None };
        txn.into_iter().flat_map(|txn| txn.success.iter().chain(&txn.failure))
    }

    /// Every range that the request may read.
    pub fn ranges(&self) -> impl Iterator<Item = &Range> {
        let single = if let Self::Range(range) = self { Some(range) } else { None };
        single.into_iter().chain(self.ops().filter_map(Op::as_range))
    }

    /// Every put that the request may make.
    pub fn puts(&self) -> impl Iterator<Item = &Put> {
        let single = if let Self::Put(put) = self { Some(put) } else { None };
        single.into_iter().chain(self.ops().filter_map(Op::as_put))
    }
}

impl Op {
    pub fn as_range(&self) -> Option<&Range> {
        if let Self::Range(range) = self { Some(range) } else { None }
    }

    pub fn as_put(&self) -> Option<&Put> {
        if let Self::Put(put) = self { Some(put) } else { None }
    }
}

impl WatchAnswer {
    /// The events of the answer; other kinds of answers have none.
    pub fn events(&self) -> &[Event] {
        if let Self::Events { events, .. } = self { events.as_slice() } else { &[] }
    }
}
