//! Setup, update and teardown of a pod's volumes. Blocking, unless `async`.

use std::fs;
use std::io;
use std::time::Duration;

use objects::quantity::Quantity;
use tokio::sync::RwLock;

use super::atomic::{self, Group};
use super::payload::{Context, payload};
use super::spec::Volume;
use super::{csi, directory, memory, ownership, sub_path};
use crate::checkpoint::blocking;
use crate::layout::Layout;
use crate::node::huge_pages;
use crate::pod::qos;
use crate::runtime::host::user_namespace::Ids;

/// Longest wait for mounts in progress: a volume's server may be away.
const MOUNT_TIMEOUT: Duration = Duration::from_secs(5);

/// Shared by all work that mounts, which goes on when its kubelet has stopped.
static MOUNTING: RwLock<()> = RwLock::const_new(());

/// Becomes the event `FailedMount`.
#[derive(Debug, thiserror::Error)]
#[error("MountVolume.SetUp failed for volume {volume:?} : {reason}")]
pub struct Error {
    pub volume: String,
    pub reason: String,
}

/// Creates or updates a volume of the pod. Idempotent; unchanged files are not touched.
pub fn set_up(
    layout: &Layout,
    context: &Context<'_>,
    volume: &Volume,
    stamp: &str,
) -> Result<(), Error> {
    set_up_one(layout, context, volume, stamp)
        .map_err(|reason| Error { volume: volume.name.clone(), reason })
}

fn set_up_one(
    layout: &Layout,
    context: &Context<'_>,
    volume: &Volume,
    stamp: &str,
) -> Result<(), String> {
    let pod = context.pod;
    if let Some(source) = volume.other.keys().next() {
        return Err(format!("volume source {source} is not supported yet"));
    }
    if let Some(source) = &volume.host_path {
        return directory::host_path(source);
    }
    let group = ownership::group(pod);
    if let Some(group) = group.filter(|group| !Ids::groups().contains(*group)) {
        return Err(format!(
            "fsGroup {group} is not available in rootless mode without ids in /etc/subgid"
        ));
    }
    let path = layout.volume(pod.uid(), volume);
    if volume.is_external() || volume.image.is_some() {
        return Ok(()); // The worker provides these.
    }
    if let Some(files) = payload(context, volume).map_err(|error| error.to_string())? {
        fs::create_dir_all(&path).map_err(|error| error.to_string())?;
        if memory::is_wanted(volume) {
            memory::provide(pod, &path).map_err(|error| error.to_string())?;
        }
        let written = atomic::write(&path, &files, Group(group), stamp);
        return written.map(|_| ()).map_err(|error| error.to_string());
    }
    // A volume without any source is an emptyDir, as upstream's defaulting has it.
    let source = volume.empty_dir.clone().unwrap_or_default();
    if source.medium.starts_with(huge_pages::MEDIUM) {
        let page_bytes = huge_pages::page_bytes(pod, &source.medium)?;
        let made = directory::huge_pages(&path, &source, page_bytes, group);
        return made.map_err(|error| format!("emptyDir with huge pages: {error}"));
    }
    let limit = source.size_limit.as_deref().and_then(|text| Quantity::parse(text).ok());
    // As upstream, a tmpfs is no larger than the pod's memory.
    let sizes = [limit.map(|limit| limit.value()), qos::pod_resources(pod).memory_limit_bytes];
    let size = sizes.into_iter().flatten().filter(|size| *size > 0).min();
    let made = directory::empty_dir(&path, &source, size, group);
    let honoured = made.map_err(|error| error.to_string())?;
    if !honoured {
        tracing::info!(
            pod = pod.key(),
            volume = volume.name,
            "no permission to mount a tmpfs: a directory on disk stands in"
        );
    }
    Ok(())
}

/// Runs blocking work that may mount, and for which [`unmount_all`] waits.
pub(crate) async fn mounting<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let share = MOUNTING.read().await;
    blocking(move || {
        let _share = share;
        work()
    })
    .await
}

/// Unmounts the volumes of all pods of a node whose kubelet has stopped and whose containers have all
/// ended. Files on disk are kept for the next start. Goes on after a failure and returns the first.
pub async fn unmount_all(layout: &Layout) -> io::Result<()> {
    drop(tokio::time::timeout(MOUNT_TIMEOUT, MOUNTING.write()).await);
    let mut result = Ok(());
    for pod in base::file::list(&layout.pods())? {
        let sub_paths = layout.sub_paths(&pod.to_string_lossy());
        if sub_paths.is_dir() {
            result = result.and(sub_path::release(&sub_paths));
        }
    }
    let shared = layout.root().join(csi::record::SHARED_MOUNTS);
    result.and(directory::unmount_below(&layout.pods())).and(directory::unmount_below(&shared))
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn the_end_of_a_node_waits_for_the_work_of_a_dropped_worker() {
        let root = tempfile::tempdir().expect("a directory");
        let layout = Layout::new(root.path());
        let (go_on, paused) = mpsc::channel::<()>();
        assert!(mounting(move || paused.recv()).now_or_never().is_none());
        let mut end = Box::pin(unmount_all(&layout));
        assert!(end.as_mut().now_or_never().is_none());
        drop(go_on);
        end.await.expect("unmounted");
    }
}
