//! The snapshot stream of `Maintenance.Snapshot`: chunks, each with the number of bytes remaining.

use futures::{Stream, StreamExt};
use store_proto::etcdserverpb as pb;
use tonic::Status;
use tonic::metadata::MetadataMap;

use crate::snapshot::{SnapshotFormat, SnapshotReader};

/// Metadata that selects the snapshot format. Stock clients do not send it and get etcd's format.
const FORMAT: &str = "coracle-snapshot-format";

pub(super) fn format_asked(metadata: &MetadataMap) -> Result<SnapshotFormat, Status> {
    match metadata.get(FORMAT).map(|value| value.as_bytes()) {
        None | Some(b"etcd") => Ok(SnapshotFormat::Etcd),
        Some(b"coracle") => Ok(SnapshotFormat::Coracle),
        Some(_) => Err(Status::invalid_argument("unknown snapshot format")),
    }
}

/// Only the first response has the header.
pub(super) fn blobs(
    snapshot: SnapshotReader,
    mut header: Option<pb::ResponseHeader>,
) -> impl Stream<Item = Result<pb::SnapshotResponse, Status>> + Send {
    let version = snapshot.version.clone();
    let mut remaining = snapshot.total_size;
    snapshot.map(move |piece| {
        let blob = piece.map_err(|error| Status::internal(format!("snapshot: {error}")))?;
        remaining = remaining.saturating_sub(blob.len() as u64);
        let version = version.clone();
        Ok(pb::SnapshotResponse {
            header: header.take(),
            remaining_bytes: remaining,
            blob,
            version,
        })
    })
}
