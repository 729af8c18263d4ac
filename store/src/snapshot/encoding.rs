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
    pub(super) fn new(format: SnapshotFormat, meta: Meta, state: State) -> io::Result<Self> {
        match format {
            SnapshotFormat::Coracle => Ok(Self::own(meta, state, Values::default())),
            SnapshotFormat::Etcd => {
                let export = Export::new(meta, state).map_err(io::Error::other)?;
                Ok(Self::Etcd(Box::new(export)))
            }
        }
    }

    pub(super) fn own(meta: Meta, state: State, values: Values) -> Self {
        Self::Coracle { meta: Box::new(meta), state: Box::new(state), values }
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
