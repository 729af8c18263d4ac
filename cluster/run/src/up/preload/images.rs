//! The import of the images of `--image`. All nodes of a process share one store.

use std::ffi::OsStr;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use container_runtime::image::Store;
use local::data_dir::images_path;
use local::process;
use run_process::endpoint::Fault;
use run_process::faults::Reporter;
use run_process::host::rootless;
use run_process::supervisor::Stage;
use settings::cluster::Settings;
use settings::cluster::preload::Image;

use super::stamp::{SCAN_INTERVAL, Stamp, Versions};

const PART: &str = "images";
/// Pauses between the attempts at an image that has not changed. They double, because an archive may be large.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(600);

/// An image that could not be loaded.
#[derive(Clone)]
pub(super) struct Failed {
    image: Image,
    cause: String,
    versions: Versions,
    tried: Instant,
    pause: Duration,
}

impl Failed {
    fn source(&self) -> &OsStr {
        match &self.image {
            Image::Archive(path) => path.as_os_str(),
            Image::Name(name) => OsStr::new(name),
        }
    }

    fn fault(&self) -> Fault {
        Fault::new(&format!("image {}", self.source().display()), "ImageNotLoaded", &self.cause)
    }

    /// Tries again if the archive has changed or the pause is over. Returns true once the image is loaded.
    fn retry(&mut self, data_dir: &Path) -> bool {
        let is_paused = self.tried.elapsed() < self.pause;
        let is_due = match &self.image {
            Image::Archive(path) => {
                if !is_paused {
                    self.versions.forget();
                }
                self.versions.is_due(Stamp::of(path))
            }
            Image::Name(name) if is_stored(name, data_dir) => return true,
            // In its user namespace, Docker and Podman would take the user for root.
            Image::Name(_) => !is_paused && !rootless::is_entered(),
        };
        if !is_due {
            return false;
        }
        let Err(error) = load_one(&self.image, data_dir) else { return true };
        self.cause = format!("{error:#}");
        (self.tried, self.pause) = (Instant::now(), LONGEST_PAUSE.min(self.pause * 2));
        false
    }
}

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let advice = match self.image {
            Image::Archive(_) => "",
            Image::Name(_) => " (leave it out if pods can pull it from a registry)",
        };
        write!(f, "--image {}{advice}: {}", self.source().display(), self.cause)
    }
}

/// Runs `coracle image import` for each as it is iterated, and yields those that fail.
pub(super) fn load(options: &Settings, data_dir: &Path) -> impl Iterator<Item = Failed> {
    let mut images = &options.preload.image[..];
    if options.is_simulated() && !images.is_empty() {
        tracing::warn!("--image has no effect: no node runs containers");
        images = &[];
    }
    images.iter().filter_map(move |image| {
        let versions = match image {
            Image::Archive(path) => Versions::just_read(Stamp::of(path)),
            Image::Name(_) => Versions::default(),
        };
        let cause = format!("{:#}", load_one(image, data_dir).err()?);
        Some(Failed {
            image: image.clone(),
            cause,
            versions,
            tried: Instant::now(),
            pause: FIRST_PAUSE,
        })
    })
}

/// Reports the images, and starts a job that ends when all are loaded.
pub(super) fn follow(stage: &Stage, failed: Vec<Failed>, data_dir: PathBuf, reporter: Reporter) {
    if failed.is_empty() {
        return;
    }
    reporter.report(PART, failed.iter().map(Failed::fault));
    stage.job(PART, (failed, data_dir, reporter), |(failed, data_dir, reporter), stop| {
        stop.run_until_cancelled_owned(retry_all(failed, data_dir, reporter))
    });
}

async fn retry_all(
    mut failed: Vec<Failed>,
    data_dir: PathBuf,
    reporter: Reporter,
) -> anyhow::Result<()> {
    while !failed.is_empty() {
        tokio::time::sleep(SCAN_INTERVAL).await;
        let data_dir = data_dir.clone();
        let retry = move || {
            failed.retain_mut(|one| !one.retry(&data_dir));
            failed
        };
        failed = base::task::spawn_blocking(retry).await?;
        reporter.report(PART, failed.iter().map(Failed::fault));
    }
    Ok(())
}

fn load_one(image: &Image, data_dir: &Path) -> anyhow::Result<()> {
    match image {
        Image::Archive(path) => import(path.as_os_str(), data_dir),
        Image::Name(name) => match import(OsStr::new(name), data_dir) {
            // After a reboot the engine may not run yet.
            Err(error) if is_stored(name, data_dir) => {
                tracing::warn!("--image {name} stays as it was loaded before: {error:#}");
                Ok(())
            }
            imported => imported,
        },
    }
}

pub fn import(source: &OsStr, data_dir: &Path) -> anyhow::Result<()> {
    let mut command = process::coracle(&std::env::current_exe()?, &["image", "import"]);
    let told = process::output(command.arg("--data-dir").arg(data_dir).arg("--").arg(source))?;
    told.lines().for_each(|line| tracing::info!("{line}"));
    Ok(())
}

fn is_stored(name: &str, data_dir: &Path) -> bool {
    matches!(Store::open(images_path(data_dir)).and_then(|store| store.find(name)), Ok(Some(_)))
}
