//! Removal of unused images from a disk that fills up, by upstream's default thresholds.
//!
//! Only pulled images go: an imported one may have no registry to come back from.

use std::collections::BTreeSet;
use std::time::Duration;

use super::shared::Shared;
use crate::runtime::Error;

const INTERVAL: Duration = Duration::from_secs(300);
/// Use of the disk at which removal begins, and at which it ends.
const HIGH_PERCENT: u64 = 85;
const LOW_PERCENT: u64 = 80;
const MIN_AGE: Duration = Duration::from_secs(120);

struct Unused {
    id: String,
    bytes: u64,
    /// Since its last pull.
    age: Option<Duration>,
}

pub async fn run(shared: &Shared) {
    while !shared.config.runtime.pretends() {
        tokio::time::sleep(INTERVAL).await;
        let Ok(disk) = rustix::fs::statvfs(&shared.config.root_dir) else { continue };
        if let Some(bytes) = excess(disk.f_blocks * disk.f_frsize, disk.f_bavail * disk.f_frsize)
            && let Err(error) = free(shared, bytes).await
        {
            tracing::warn!(%error, "unused images not removed");
        }
    }
}

pub async fn free(shared: &Shared, bytes: u64) -> Result<(), Error> {
    let runtime = &shared.config.runtime;
    let mut names = BTreeSet::new();
    for pod in shared.pods.all().iter().map(|handle| handle.pod()) {
        let containers = pod.spec.all_containers().chain(&pod.spec.ephemeral_containers);
        names.extend(containers.map(|container| container.image.clone()));
    }
    let mut images = runtime.list_images().await?;
    for name in names {
        if let Ok(Some(used)) = runtime.image_status(&name).await {
            images.retain(|image| image.id != used.id);
        }
    }
    let unused = images.into_iter().map(|image| Unused {
        age: shared.pull_records.age(&image.id),
        bytes: image.size_bytes,
        id: image.id,
    });
    for image in choose(unused.collect(), bytes) {
        tracing::info!(image, "removing an unused image: the disk is {HIGH_PERCENT} % full");
        runtime.remove_image(&image).await?;
    }
    Ok(())
}

/// Bytes to free, if any.
fn excess(size: u64, available: u64) -> Option<u64> {
    let used = size.saturating_sub(available);
    (used > size / 100 * HIGH_PERCENT).then(|| used - size / 100 * LOW_PERCENT)
}

/// The oldest first, until they add up to `bytes`.
fn choose(mut images: Vec<Unused>, mut bytes: u64) -> Vec<String> {
    images.sort_by_key(|image| image.age);
    let mut chosen = Vec::new();
    while let Some(image) = images.pop().filter(|image| bytes > 0 && image.age >= Some(MIN_AGE)) {
        bytes = bytes.saturating_sub(image.bytes);
        chosen.push(image.id);
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_pulled_images_go_until_there_is_room() {
        assert_eq!((excess(1000, 150), excess(1000, 140)), (None, Some(60)));
        for (bytes, expected) in [(10, &["older"][..]), (1000, &["older", "old"])] {
            let images =
                [("old", Some(600)), ("imported", None), ("older", Some(900)), ("new", Some(5))];
            let images = images.map(|(id, age)| Unused {
                id: id.into(),
                bytes: 10,
                age: age.map(Duration::from_secs),
            });
            assert_eq!(choose(images.into(), bytes), expected);
        }
    }
}
