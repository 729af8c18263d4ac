//! A state to be written as a snapshot in either format.

use std::io;

use super::any::SnapshotFormat;
use super::encode::{self, Sink};
use super::etcd::Export;
use super::format::Meta;
use crate::mvcc::State;

/// A state with its target format.
#[derive(Debug)]
pub(super) enum Encoding {
    Coracle { meta: Box<Meta>, state: Box<State> },
    Etcd(Box<Export>),
}

impl Encoding {
    pub(super) fn new(format: SnapshotFormat, meta: Meta, state: State) -> io::Result<Self> {
        Ok(match format {
            SnapshotFormat::Coracle => {
                Self::Coracle { meta: Box::new(meta), state: Box::new(state) }
            }
            SnapshotFormat::Etcd => {
                Self::Etcd(Box::new(Export::new(meta, state).map_err(io::Error::other)?))
            }
        })
    }

    /// Size of the whole file in bytes.
    pub(super) fn size(&self) -> u64 {
        match self {
            Self::Coracle { meta, state } => encode::size(meta, state),
            Self::Etcd(export) => export.size(),
        }
    }

    pub(super) fn encode(&self, sink: &mut dyn Sink) -> io::Result<()> {
        match self {
            Self::Coracle { meta, state } => encode::encode(meta, state, sink),
            Self::Etcd(export) => export.encode(sink),
        }
    }
}
