//! Transfer of snapshots between members, in pieces: sent from a file or from memory, received into
//! a file (or memory, for a member without files), with bounded memory.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use base::system::ScratchFile;
use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use store_proto::peer as pb;
use store_proto::peer::snapshot_piece::Piece;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::wire::{put_log_id, put_vote, take_log_id, take_vote};
use crate::disk::{Disk, OsDisk};
use crate::mvcc::Identity;
use crate::raft::types::{SnapshotMeta, StoredMembership, Vote};
use crate::snapshot::{self, Appender, Image, Loaded, SnapshotFormat};
use crate::values::Values;
use crate::work;

/// Size of a piece: large enough to be cheap, small compared with a stream's window.
const PIECE_BYTES: usize = 256 << 10;
/// Pieces that may wait for a slow receiver.
const QUEUE: usize = 4;

/// The pieces of a snapshot. `failed` gets the reason if they end early.
pub(crate) async fn send(
    identity: Identity,
    vote: &Vote,
    meta: &SnapshotMeta,
    image: Image,
    failed: mpsc::Sender<io::Error>,
) -> io::Result<BoxStream<'static, pb::SnapshotPiece>> {
    let (size, data) = match image {
        Image::File(path) => read_file(&path)?,
        Image::Memory(state) => {
            let meta = snapshot::Meta::new(identity, meta, &state);
            let reader = snapshot::stream(SnapshotFormat::Coracle, meta, *state).await?;
            (reader.total_size, reader.boxed())
        }
    };
    let head = pb::SnapshotHead {
        vote: Some(put_vote(vote)),
        last: meta.last_log_id.as_ref().map(put_log_id),
        membership: serde_json::to_vec(&meta.last_membership)
            .expect("a membership is plain data")
            .into(),
        size,
    };
    let data = data.map(move |piece| match piece {
        Ok(data) => Some(pb::SnapshotPiece { piece: Some(Piece::Data(data)) }),
        Err(error) => {
            // The channel has room for one error, and the first ends the stream.
            let _ = failed.try_send(error);
            None
        }
    });
    let data = data.take_while(|piece| futures::future::ready(piece.is_some()));
    let head = futures::stream::iter([pb::SnapshotPiece { piece: Some(Piece::Head(head)) }]);
    Ok(head.chain(data.filter_map(futures::future::ready)).boxed())
}

type Data = BoxStream<'static, io::Result<Bytes>>;

/// The file's size and content. The file may be removed meanwhile: it stays until it is read.
fn read_file(path: &Path) -> io::Result<(u64, Data)> {
    let mut file = std::fs::File::open(path)?;
    let size = file.metadata()?.len();
    let pieces = work::pieces(QUEUE, move |take| {
        loop {
            let mut piece = Vec::with_capacity(PIECE_BYTES);
            if (&mut file).take(PIECE_BYTES as u64).read_to_end(&mut piece)? == 0 {
                return Ok(());
            }
            take(piece.into())?;
        }
    });
    Ok((size, ReceiverStream::new(pieces).boxed()))
}

/// A received and verified snapshot.
pub(super) struct Received {
    pub vote: Vote,
    pub meta: SnapshotMeta,
    pub image: Image,
    /// The only local copy of its values, until the member has written its own snapshot.
    pub file: Target,
}

/// Receives a snapshot, into `dir` if there is one, and verifies it as a whole. Its values go into
/// `values`.
pub(super) async fn receive(
    mut pieces: impl Stream<Item = Result<pb::SnapshotPiece, Status>> + Unpin,
    dir: Option<PathBuf>,
    values: Values,
) -> Result<Received, Status> {
    let Some(Piece::Head(head)) = next(&mut pieces).await? else {
        return Err(Status::invalid_argument("a snapshot begins with its head"));
    };
    let malformed = |_| Status::invalid_argument("the snapshot's membership is unreadable");
    let membership: StoredMembership =
        serde_json::from_slice(&head.membership).map_err(malformed)?;
    let meta =
        SnapshotMeta { last_log_id: head.last.map(take_log_id), last_membership: membership };
    let vote = take_vote(head.vote)?;
    let broken = |error: io::Error| Status::internal(format!("snapshot not received: {error}"));
    let mut target = Target::create(dir).map_err(broken)?;
    while let Some(piece) = next(&mut pieces).await? {
        let Piece::Data(data) = piece else {
            return Err(Status::invalid_argument("a snapshot has one head"));
        };
        if target.file.written() + data.len() as u64 > head.size {
            return Err(Status::data_loss(format!(
                "the snapshot goes on after {} bytes",
                head.size
            )));
        }
        target = target.write(data).await.map_err(broken)?;
    }
    if target.file.written() != head.size {
        return Err(Status::data_loss(format!(
            "the snapshot ends after {} of {} bytes",
            target.file.written(),
            head.size
        )));
    }
    let (loaded, file) = target.finish(values).await.map_err(broken)?;
    // The head has the log position, and no checksum.
    if loaded.meta.raft_meta().last_log_id != meta.last_log_id {
        return Err(Status::data_loss("the snapshot is another than its head says"));
    }
    Ok(Received { vote, meta, image: Image::Memory(Box::new(loaded.state)), file })
}

async fn next(
    pieces: &mut (impl Stream<Item = Result<pb::SnapshotPiece, Status>> + Unpin),
) -> Result<Option<Piece>, Status> {
    match pieces.next().await {
        None => Ok(None),
        Some(piece) => match piece?.piece {
            Some(piece) => Ok(Some(piece)),
            None => Err(Status::invalid_argument("a piece of a snapshot is empty")),
        },
    }
}

/// The destination of a snapshot, which is removed when it is dropped.
pub(super) struct Target {
    path: PathBuf,
    file: Appender,
    /// The file of a member without a directory, which removes itself.
    scratch: Option<ScratchFile>,
}

impl Target {
    fn create(dir: Option<PathBuf>) -> io::Result<Self> {
        let Some(dir) = dir else {
            let scratch = ScratchFile::create()?;
            let file = Appender::new(Box::new(scratch.file().try_clone()?));
            return Ok(Self { path: scratch.path(), file, scratch: Some(scratch) });
        };
        // Files with this suffix are removed at the next start.
        let path = dir.join(format!("{}{:016x}.tmp", snapshot::RECEIVED, rand::random::<u64>()));
        let file = Appender::new(OsDisk.create_growing(&path)?);
        Ok(Self { path, file, scratch: None })
    }

    async fn write(mut self, data: Bytes) -> io::Result<Self> {
        work::blocking_io(move || self.file.write_all(&data).map(|()| self)).await
    }

    /// The snapshot, read back and checked.
    async fn finish(self, values: Values) -> io::Result<(Loaded, Self)> {
        work::blocking_io(move || {
            Ok((snapshot::load(&self.path, &values).map_err(io::Error::other)?, self))
        })
        .await
    }

    pub(super) fn bytes(&self) -> u64 {
        self.file.written()
    }
}

impl Drop for Target {
    fn drop(&mut self) {
        if self.scratch.is_none()
            && let Err(error) = std::fs::remove_file(&self.path)
        {
            tracing::warn!(%error, "cannot remove {}", self.path.display());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::log_id;

    async fn sent(image: Image, meta: &SnapshotMeta) -> io::Result<Vec<pb::SnapshotPiece>> {
        let (failed, _failure) = mpsc::channel(1);
        let pieces = send(Identity::default(), &Vote::new(1, 1), meta, image, failed).await?;
        Ok(pieces.collect().await)
    }

    async fn received(pieces: Vec<pb::SnapshotPiece>) -> Result<(), Status> {
        let pieces = futures::stream::iter(pieces.into_iter().map(Ok));
        receive(pieces, None, Values::default()).await.map(drop)
    }

    fn meta() -> SnapshotMeta {
        SnapshotMeta { last_log_id: Some(log_id(1, 5)), ..SnapshotMeta::default() }
    }

    #[tokio::test]
    async fn a_snapshot_must_match_its_header() {
        let image = || Image::Memory(Box::default());
        let pieces = sent(image(), &meta()).await.expect("it is sent");
        received(pieces.clone()).await.expect("it is whole");
        let mut other = pieces.clone();
        let Some(Piece::Head(head)) = &mut other[0].piece else { panic!("a head comes first") };
        head.last = Some(put_log_id(&log_id(1, 6)));
        assert!(received(other).await.is_err());
        let mut longer = pieces.clone();
        longer.push(pieces[1].clone());
        assert!(received(longer).await.is_err());
        assert!(received(pieces[..1].to_vec()).await.is_err());
    }

    #[tokio::test]
    async fn a_damaged_file_is_refused() {
        let dir = crate::scratch::in_memory();
        let home = snapshot::SnapshotDir::new(dir.path().to_owned());
        let state = crate::mvcc::State::default();
        let written = snapshot::Meta::new(Identity::default(), &meta(), &state);
        let file = home.write(&written, &state, &mut |_| {}).expect("it is written");
        let pieces = sent(Image::File(file.clone()), &meta()).await.expect("it is whole");
        received(pieces).await.expect("it is whole");
        let mut bytes = std::fs::read(&file).expect("it is readable");
        bytes[100] ^= 1;
        std::fs::write(&file, bytes).expect("it is written");
        let pieces = sent(Image::File(file), &meta()).await.expect("it is readable");
        let error = received(pieces).await.expect_err("it is damaged");
        assert!(error.to_string().contains("at offset"), "{error}");
    }
}
