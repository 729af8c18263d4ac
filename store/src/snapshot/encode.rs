//! Encoder of the store's own snapshot format.

use std::io;

use aws_lc_rs::digest::{Context, SHA256};
use bytes::BufMut;
use store_state::failpoint;

use super::format::*;
use crate::mvcc::State;
use crate::types::{Event, KeyValue};
use crate::values::Reader;

/// Length and checksum before the items of a frame.
const FRAME_HEADER: usize = 8;

/// The frame that ends the items: a length of zero.
const LAST_FRAME: [u8; 4] = [0; 4];

/// Output of the encoder.
pub(super) trait Sink {
    fn take(&mut self, bytes: &[u8]) -> io::Result<()>;
}

impl<F: FnMut(&[u8]) -> io::Result<()>> Sink for F {
    fn take(&mut self, bytes: &[u8]) -> io::Result<()> {
        self(bytes)
    }
}

/// An item, borrowed from a state.
enum Part<'s> {
    Meta(&'s Meta),
    Lease { id: i64, ttl: i64, remaining: i64 },
    Base(&'s KeyValue),
    Changes(i64, &'s [Event]),
    End(u64),
}

impl Part<'_> {
    fn put(&self, out: &mut Vec<u8>, values: &mut Reader) -> io::Result<()> {
        match self {
            Self::Meta(meta) => put_meta(out, meta),
            Self::Lease { id, ttl, remaining } => put_lease(out, *id, *ttl, *remaining),
            Self::Base(kv) => put_base(out, kv, values)?,
            Self::Changes(revision, events) => put_changes(out, *revision, events, values)?,
            Self::End(items) => put_end(out, *items),
        }
        Ok(())
    }

    /// Reads no value, since that may be on disk only.
    fn size(&self) -> usize {
        match self {
            Self::Base(kv) => base_size(kv),
            Self::Changes(_, events) => changes_size(events),
            Self::Meta(_) | Self::Lease { .. } | Self::End(_) => {
                let mut out = Vec::new();
                self.put(&mut out, &mut Reader::default()).expect("only the read of a value fails");
                out.len()
            }
        }
    }
}

/// Passes the items of a snapshot to `take`, in order.
fn parts(
    meta: &Meta,
    state: &State,
    mut take: impl FnMut(Part<'_>) -> io::Result<()>,
) -> io::Result<()> {
    take(Part::Meta(meta))?;
    let leases = state.leases().filter(|_| !failpoint!(SnapshotWithoutLeases));
    let leases = leases.map(|(id, lease)| Part::Lease {
        id,
        ttl: lease.ttl,
        remaining: lease.remaining_ttl,
    });
    let changes = state.changes_from(state.compacted.max(0));
    let changes = changes.map(|(revision, changes)| Part::Changes(revision, &changes.events));
    let mut items = 1;
    for part in leases.chain(state.base().map(Part::Base)).chain(changes) {
        take(part)?;
        items += 1;
    }
    take(Part::End(items))
}

/// The size of the file that [`encode`] writes for `state`.
pub(super) fn size(meta: &Meta, state: &State) -> u64 {
    let mut size = (HEADER + LAST_FRAME.len()) as u64;
    // Bytes in the frame that is being filled.
    let mut filled = 0;
    let count = |part: Part<'_>| {
        let bytes = part.size();
        size += (bytes + if filled == 0 { FRAME_HEADER } else { 0 }) as u64;
        filled = if filled + bytes >= FRAME_BYTES { 0 } else { filled + bytes };
        Ok(())
    };
    parts(meta, state, count).expect("counting does not fail");
    size.next_multiple_of(BLOCK as u64) + HASH as u64
}

/// Writes the whole file. Values are checked on the way.
pub(super) fn encode(meta: &Meta, state: &State, sink: &mut dyn Sink) -> io::Result<()> {
    // Twice as quick as sha2 on processors without SHA instructions.
    let mut hash = Context::new(&SHA256);
    let mut written = 0;
    let mut hashing = |bytes: &[u8]| {
        hash.update(bytes);
        written += bytes.len();
        sink.take(bytes)
    };
    frames(meta, state, &mut hashing)?;
    let padding = vec![0; written.next_multiple_of(BLOCK) - written];
    hash.update(&padding);
    sink.take(&padding)?;
    sink.take(hash.finish().as_ref())
}

fn frames(meta: &Meta, state: &State, sink: &mut dyn Sink) -> io::Result<()> {
    let mut header = Vec::with_capacity(HEADER);
    header.put_slice(MAGIC);
    header.put_u32_le(FORMAT);
    header.put_u32_le(0);
    sink.take(&header)?;
    let mut frame = Frame { sink, bytes: Vec::with_capacity(2 * FRAME_BYTES) };
    let mut values = Reader::default();
    parts(meta, state, |part| frame.add(&part, &mut values))?;
    frame.flush()?;
    sink.take(&LAST_FRAME)
}

/// The frame being filled.
struct Frame<'s> {
    sink: &'s mut dyn Sink,
    bytes: Vec<u8>,
}

impl Frame<'_> {
    fn add(&mut self, part: &Part<'_>, values: &mut Reader) -> io::Result<()> {
        part.put(&mut self.bytes, values)?;
        if self.bytes.len() >= FRAME_BYTES { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.bytes.is_empty() {
            return Ok(());
        }
        let length = u32::try_from(self.bytes.len()).expect("a frame is far below 4 GiB");
        self.sink.take(&length.to_le_bytes())?;
        self.sink.take(&crc32c::crc32c(&self.bytes).to_le_bytes())?;
        self.sink.take(&self.bytes)?;
        self.bytes.clear();
        Ok(())
    }
}
