//! The disposal of removed segments, apart from the writer.
//!
//! A file system frees a file's blocks and pages when its last name and descriptor are gone, which takes
//! milliseconds for each segment. So the writer removes only the names, and a thread closes the files.

use std::fs::File;
use std::path::Path;
use std::thread::JoinHandle;

use crate::work;

/// Limit on the descriptors. The writer frees further segments of the same purge itself.
const MAX_FILES: usize = 128;

#[derive(Debug, Default)]
pub(super) struct Disposal {
    held: Vec<File>,
    thread: Option<JoinHandle<()>>,
}

impl Disposal {
    /// Keeps the space of a file that is about to be removed, if it can.
    pub(super) fn hold(&mut self, path: &Path) {
        self.wait();
        if self.held.len() < MAX_FILES && !work::is_in_line() {
            self.held.extend(File::open(path));
        }
    }

    /// Begins to free what is held.
    pub(super) fn start(&mut self) {
        let files = std::mem::take(&mut self.held);
        if !files.is_empty() {
            // Without a thread they are closed here.
            let thread = std::thread::Builder::new().name("store-disposal".into());
            self.thread = thread.spawn(move || drop(files)).ok();
        }
    }

    /// Returns once the space is free.
    pub(super) fn wait(&mut self) {
        if let Some(thread) = self.thread.take() {
            // Closing a file does not panic.
            let _ = thread.join();
        }
    }
}

impl Drop for Disposal {
    fn drop(&mut self) {
        self.wait();
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    fn descriptors_in(dir: &Path) -> usize {
        let all = std::fs::read_dir("/proc/self/fd").expect("it is mounted").flatten();
        all.flat_map(|one| one.path().read_link()).filter(|file| file.starts_with(dir)).count()
    }

    #[test]
    fn removed_files_are_held_up_to_the_limit_and_all_closed() {
        let (dir, mut disposal) = (crate::scratch::in_memory(), Disposal::default());
        let path = dir.path().join("segment");
        for _ in 0..=MAX_FILES {
            std::fs::write(&path, "x").expect("it is written");
            disposal.hold(&path);
            std::fs::remove_file(&path).expect("it is removed");
        }
        assert_eq!(descriptors_in(dir.path()), MAX_FILES);
        disposal.start();
        disposal.wait();
        assert_eq!(descriptors_in(dir.path()), 0);
    }
}
