//! `/localVolumes/NAME/…`: the data of this node's local and `hostPath` volumes, for backups and restores.
//!
//! All routes take POST. The apiserver's proxy passes a GET on for the right to read nodes' statistics, which must
//! not open volumes.

use std::io::{self, BufWriter, Read, Write};

use axum::Json;
use axum::body::{Body, BodyDataStream};
use axum::extract::{Path, RawQuery, State};
use axum::http::{HeaderMap, StatusCode};
use bytes::Bytes;
use client::light::Volume;
use futures::StreamExt;
use futures::stream::Fuse;
use local_volumes::{Deed, Location};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;

use super::{Nodes, Refusal};
use crate::checkpoint::blocking;
use crate::eviction::Signal;
use crate::kubelet::NodeHandle;
use crate::rest;
use crate::volume::bin::Bin;
use crate::volume::bin_space;
use crate::volume::disks::Disks;
use crate::volume::transfer::{
    self, Archive, Content, Directory, HOST_PATH_PREFIX, Measurement, Method, Owner, VOLUME,
};

const PIECE_BYTES: usize = 256 << 10;
/// A client that is silent for so long has gone, and would keep others from their turn.
const STALL_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(300);
/// The longest time for which the rest of a refused upload is read. After it the sender gets a broken connection
/// instead of the reason.
const DRAIN_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(300);
/// Each holds a thread, and a descriptor for each level of directories. All servers may make their backups at once.
static SAVES: Semaphore = Semaphore::const_new(8);
/// Two restores of a volume would share their staging directory.
static RESTORES: Semaphore = Semaphore::const_new(1);

fn volumes(nodes: &Nodes, headers: &HeaderMap) -> Result<std::path::PathBuf, Refusal> {
    let volumes = nodes.addressed(headers)?.local_volumes.as_deref();
    Ok(volumes.ok_or_else(|| refusal("this node holds no local volumes"))?.to_owned())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Read,
    Write,
}

/// The directory of the entry `name`. `None` if a volume on a named disk is missing and is only to be read.
async fn find(
    nodes: &Nodes,
    headers: &HeaderMap,
    name: &str,
    access: Access,
) -> Result<Option<Directory>, Refusal> {
    let node = nodes.addressed(headers)?;
    let disks = node.disks.clone();
    if let Some(name) = name.strip_prefix(HOST_PATH_PREFIX) {
        let object = read_volume(node, name).await?;
        let path = object.and_then(|object| disks.path_on_host(&object));
        let path =
            path.ok_or_else(|| refusal("this node has no such volume, or no pod that uses it"))?;
        return blocking(move || on_host(&disks, &path, access)).await.map(Some).map_err(failure);
    }
    let volumes = volumes(nodes, headers)?;
    let plain = Directory::new(&volumes, name)
        .ok_or_else(|| refusal("that is no name of a provisioned volume"))?;
    let object = read_volume(node, name).await?;
    let volume = object.as_ref().map(|object| disks.volume(object));
    let entry = volumes.join(name);
    let found = blocking(move || {
        // A local-path-provisioner that the user runs has made it.
        if let Some(volume) = volume.as_ref().filter(|volume| volume.deed().is_none())
            && local_volumes::locate(&volumes, volume)? == Location::Unmanaged
            && let Some(path) = object.and_then(|object| disks.path_on_host(&object))
        {
            return on_host(&disks, &path, access).map(Some);
        }
        if let Some(volume) = volume
            && let Some(deed) = volume.deed()
            && let Location::Missing(_) | Location::Unmanaged = disks.resolve(&volumes, &volume)?
        {
            if access == Access::Read {
                return deed.require_mounted(&volumes).map(|()| None);
            }
            disks.reserve(&volumes, &volume)?;
        }
        let deed = Deed::behind(&volumes, &entry)?;
        Ok(Some(deed.as_ref().map_or(plain, Directory::on_disk)))
    });
    found.await.map_err(failure)
}

fn on_host(disks: &Disks, path: &std::path::Path, access: Access) -> io::Result<Directory> {
    if access == Access::Write {
        disks.require_fillable(path)?;
    }
    Ok(Directory::on_host(path))
}

/// The PersistentVolume with which `name` begins.
async fn read_volume(node: &NodeHandle, name: &str) -> Result<Option<Volume>, Refusal> {
    let name = name.split('_').next().unwrap_or_default();
    if !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte)) {
        return Err(refusal("that is no name of a volume"));
    }
    match rest::get(&node.client, &format!("/api/v1/persistentvolumes/{name}")).await {
        Ok(object) => Ok(Some(object)),
        // A node is forbidden to read a volume that does not exist.
        Err(error) if matches!(rest::code(&error), Some(403 | 404)) => Ok(None),
        Err(error) => Err(failure(io::Error::other(error))),
    }
}

fn no_directory() -> Refusal {
    refusal("the volume has no directory")
}

fn refusal(reason: &str) -> Refusal {
    (StatusCode::BAD_REQUEST, reason.to_owned())
}

fn busy(_: tokio::sync::TryAcquireError) -> Refusal {
    (StatusCode::TOO_MANY_REQUESTS, "this node is busy with other volumes; try again".to_owned())
}

fn failure(error: io::Error) -> Refusal {
    (StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
}

pub(super) async fn check(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
    Path(name): Path<String>,
) -> Result<Json<Content>, Refusal> {
    let Some(directory) = find(&nodes, &headers, &name, Access::Read).await? else {
        return Ok(Json(Content::Missing));
    };
    blocking(move || directory.content()).await.map(Json).map_err(failure)
}

pub(super) async fn measure(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
    Path(name): Path<String>,
) -> Result<Json<Measurement>, Refusal> {
    let Some(directory) = find(&nodes, &headers, &name, Access::Read).await? else {
        return Ok(Json(Measurement { content: Content::Missing, bytes: 0, obstacle: None }));
    };
    let node = nodes.addressed(&headers)?.clone();
    blocking(move || transfer::measure(&node, &directory)).await.map(Json).map_err(failure)
}

/// Saves the volumes that `names` lists with commas, all as of one instant.
pub(super) async fn save(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
    Path(names): Path<String>,
    RawQuery(query): RawQuery,
) -> Result<Body, Refusal> {
    let mut directories = Vec::new();
    for name in names.split(',') {
        directories
            .push(find(&nodes, &headers, name, Access::Read).await?.ok_or_else(no_directory)?);
    }
    let method = match query.as_deref() {
        Some("copy=true") => Method::Copy,
        Some("copy=false") => Method::Read,
        _ => Method::CopyIfInUse,
    };
    let node = nodes.addressed(&headers)?.clone();
    stream(names, move |output| transfer::save(&node, &directories, method, output))
}

pub(super) async fn save_from_bin(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
    Path(name): Path<String>,
) -> Result<Body, Refusal> {
    let bin = Bin::of(&volumes(&nodes, &headers)?);
    let volume = name.clone();
    let found = blocking(move || bin.latest(&volume)?.map(|kept| bin.data(&kept)).transpose());
    let path = found.await.map_err(failure)?.ok_or_else(|| refusal("the bin does not have it"))?;
    if let Ok(data) = path.read_link() {
        return Err(refusal(&format!("it was borrowed, and is still in {}", data.display())));
    }
    stream(name, move |output| {
        let mut archive = Archive::new(output);
        let added = archive.add(&path, VOLUME.as_ref(), Owner::Pods);
        // A removal begins with a rename, and the files that it takes are missed in silence.
        let left = || io::Error::other("the volume has left the bin meanwhile");
        transfer::end(archive, added.and_then(|()| path.is_dir().then_some(()).ok_or_else(left)))
    })
}

fn stream(
    name: String,
    write: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send + 'static,
) -> Result<Body, Refusal> {
    let turn = SAVES.try_acquire().map_err(busy)?;
    let (sender, pieces) = mpsc::channel(1);
    // It ends with the response, at its next write.
    base::task::spawn_blocking(move || {
        let mut output = BufWriter::with_capacity(PIECE_BYTES, Pieces(sender));
        if let Err(error) = write(&mut output).and(output.flush()) {
            tracing::warn!(%error, volume = name, "a volume is not saved");
        }
        drop(turn);
    });
    Ok(Body::from_stream(ReceiverStream::new(pieces).map(io::Result::Ok)))
}

pub(super) async fn restore(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
    Path(name): Path<String>,
    RawQuery(query): RawQuery,
    body: Body,
) -> Result<(), Refusal> {
    let mut body = body.into_data_stream().fuse();
    let outcome = match admit(&nodes, &headers, &name).await {
        Ok(Upload { directory, policy, turn }) => {
            let has_reserve = query.as_deref() == Some("reserve=true");
            let restored = blocking(move || {
                let _turn = turn;
                let disk = directory.parent().to_owned();
                let reserve = if has_reserve { bin_space::reserve(&disk, &policy) } else { 0 };
                let mut input = Received { body, piece: Bytes::new(), disk, reserve };
                let outcome = directory.restore(&mut input);
                (outcome, input.body)
            });
            let (outcome, rest) = restored.await;
            body = rest;
            outcome.map_err(upload_failure)
        }
        Err(refusal) => Err(refusal),
    };
    if outcome.is_err() {
        drain(body).await;
    }
    outcome
}

struct Upload {
    directory: Directory,
    policy: crate::eviction::Policy,
    turn: tokio::sync::SemaphorePermit<'static>,
}

async fn admit(nodes: &Nodes, headers: &HeaderMap, name: &str) -> Result<Upload, Refusal> {
    let turn = RESTORES.try_acquire().map_err(busy)?;
    let directory = find(nodes, headers, name, Access::Write).await?.ok_or_else(no_directory)?;
    Ok(Upload { directory, policy: nodes.addressed(headers)?.eviction.clone(), turn })
}

/// A sender that is still writing would get a broken pipe instead of the reason. This holds no thread and no turn.
async fn drain(mut body: Fuse<BodyDataStream>) {
    let rest = async { while let Some(Ok(_)) = body.next().await {} };
    let _ = tokio::time::timeout(DRAIN_TIMEOUT, rest).await;
}

fn upload_failure(error: io::Error) -> Refusal {
    match error.kind() {
        io::ErrorKind::DirectoryNotEmpty => {
            (StatusCode::CONFLICT, "the volume has files, which stay".to_owned())
        }
        _ if bin_space::is_out_of_space(&error) => (
            StatusCode::INSUFFICIENT_STORAGE,
            "the node's disk has too little room for the backup's files".to_owned(),
        ),
        _ => failure(error),
    }
}

/// A response's body, for a blocking thread.
struct Pieces(mpsc::Sender<Bytes>);

impl Write for Pieces {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.send_timeout(Bytes::copy_from_slice(bytes), STALL_TIMEOUT);
        Handle::current().block_on(sent).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A request's body, for a blocking thread.
struct Received {
    body: Fuse<BodyDataStream>,
    piece: Bytes,
    disk: std::path::PathBuf,
    /// The body ends in an error once `disk` has fewer free bytes.
    reserve: u64,
}

impl Read for Received {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.piece.is_empty() {
            if Signal::Disk.measure(&self.disk).is_some_and(|it| it.available < self.reserve) {
                return Err(io::ErrorKind::StorageFull.into());
            }
            let next = tokio::time::timeout(STALL_TIMEOUT, self.body.next());
            let Some(piece) = Handle::current().block_on(next)? else { return Ok(0) };
            self.piece = piece.map_err(io::Error::other)?;
        }
        self.piece.split_to(buffer.len().min(self.piece.len())).as_ref().read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_refused_upload_is_read_but_not_for_ever() {
        let (sender, pieces) = mpsc::channel::<io::Result<Bytes>>(1);
        let body = Body::from_stream(ReceiverStream::new(pieces));
        let send = async {
            for _ in 0..3 {
                sender.send(Ok(Bytes::from_static(b"rows"))).await.expect("it is read");
            }
        };
        let drained = drain(body.into_data_stream().fuse());
        let (ended, ()) = tokio::join!(tokio::time::timeout(2 * DRAIN_TIMEOUT, drained), send);
        assert!(ended.is_ok());
    }
}
