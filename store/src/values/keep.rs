//! The handle through which values enter the store.

use bytes::Bytes;

use crate::command::Command;
use crate::types::*;

/// Values of fewer bytes stay on the heap.
pub const SMALL_BYTES: usize = 256;

/// A member's values. Clones are handles to the same ones. The default keeps them on the heap.
#[derive(Clone, Debug, Default)]
pub struct Values {}

impl Values {
    /// Replaces each value by equal bytes that the store can keep. Blocks for one write to the page
    /// cache, so pass many at once. Cannot fail: a value that the disk refuses stays on the heap.
    pub fn keep<'v>(&self, values: impl IntoIterator<Item = &'v mut Bytes>) {
        for value in values.into_iter().filter(|value| value.len() < SMALL_BYTES) {
            *value = Bytes::copy_from_slice(value);
        }
    }

    /// Like [`Values::keep`], for the values that `commands` may put. Call it before they are applied.
    pub fn keep_puts<'c>(&self, commands: impl IntoIterator<Item = &'c mut Command>) {
        let mut values = Vec::new();
        for command in commands {
            if let Command::Put(request) = command {
                values.push(&mut request.value);
            } else if let Command::Txn(txn) = command {
                collect_puts(txn, &mut values);
            }
        }
        self.keep(values);
    }
}

fn collect_puts<'t>(txn: &'t mut Txn, values: &mut Vec<&'t mut Bytes>) {
    for op in txn.success.iter_mut().chain(&mut txn.failure) {
        match op {
            RequestOp::Put(request) => values.push(&mut request.value),
            RequestOp::Txn(nested) => collect_puts(nested, values),
            RequestOp::Range(_) | RequestOp::DeleteRange(_) => {}
        }
    }
}
