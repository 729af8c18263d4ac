//! Encoding of a long response in pieces, each when the client is ready for it.
//!
//! The keys that wait hold handles, so a response needs memory for the values of one piece.

use std::collections::VecDeque;

use crate::server::encoding::{Fields, Sink};
use crate::types::{Damaged, KeyValue};

/// Responses up to this size are encoded at once.
pub(super) const WHOLE_BYTES: usize = 1 << 20;
/// Bytes that a piece is filled to. A larger key-value pair gets a piece of its own.
const PIECE_BYTES: usize = 256 << 10;

/// The unsent part of a message.
#[derive(Default)]
pub(super) struct Pieces {
    lists: VecDeque<List>,
    /// Encoded fields after the last list.
    tail: Vec<u8>,
}

/// A repeated field of key-value pairs.
struct List {
    /// Encoded fields since the previous list.
    before: Vec<u8>,
    tag: u32,
    kvs: VecDeque<KeyValue>,
}

impl Sink for Pieces {
    fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.tail
    }

    fn add(&mut self, tag: u32, kvs: Vec<KeyValue>) -> Result<(), Damaged> {
        self.lists.push_back(List { before: std::mem::take(&mut self.tail), tag, kvs: kvs.into() });
        Ok(())
    }
}

impl Pieces {
    pub(super) fn is_empty(&self) -> bool {
        self.lists.is_empty() && self.tail.is_empty()
    }

    /// Reads the next piece. The message cannot go on after a failure.
    pub(super) fn read(&mut self) -> Result<Vec<u8>, Damaged> {
        let (mut piece, mut has_key) = (Vec::with_capacity(PIECE_BYTES), false);
        while let Some(list) = self.lists.front_mut() {
            piece.append(&mut list.before);
            while let Some(fields) = list.kvs.front().map(Fields::of) {
                if has_key && piece.len() + fields.bytes() > PIECE_BYTES {
                    return Ok(piece);
                }
                piece.reserve_exact(fields.bytes());
                fields.write(list.tag, &mut piece)?;
                has_key = true;
                list.kvs.pop_front();
            }
            self.lists.pop_front();
        }
        piece.append(&mut self.tail);
        Ok(piece)
    }
}
