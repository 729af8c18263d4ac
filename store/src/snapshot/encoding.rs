//! A state to be written as a snapshot in either format.

use std::io;

use super::any::SnapshotFormat;
use super::encode::{self, Sink};
use super::etcd::Export;
use super::format::Meta;
use crate::mvcc::State;
use crate::values::Values;

/// A state with its target format.
#[derive(Debug)]
pub(super) enum Encoding {
    Coracle { meta: Box<Meta>, state: Box<State>, values: Values },
    Etcd(Box<Export>),
}

impl Encoding {
    /// The values that are in the file of `values` are read beside its mapping, and checked.
    pub(super) fn new(
        format: SnapshotFormat,
        meta: Meta,
        state: State,
        values: Values,
    ) -> io::Result<Self> {
        Ok(match format {
            SnapshotFormat::Coracle => {
                Self::Coracle { meta: Box::new(meta), state: Box::new(state), values }
            }
            SnapshotFormat::Etcd => {
                Self::Etcd(Box::new(Export::new(meta, state, values).map_err(io::Error::other)?))
            }
        })
    }

    /// Size of the whole file in bytes.
    pub(super) fn size(&self) -> u64 {
        match self {
            Self::Coracle { meta, state, .. } => encode::size(meta, state),
            Self::Etcd(export) => export.size(),
        }
    }

    pub(super) fn encode(&self, sink: &mut dyn Sink) -> io::Result<()> {
        match self {
            Self::Coracle { meta, state, values } => encode::encode(meta, state, values, sink),
            Self::Etcd(export) => export.encode(sink),
        }
    }
}
