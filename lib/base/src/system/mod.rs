//! The calls that differ between Linux and macOS. One that a system lacks fails there.
//!
//! Syncs need none: on macOS the standard library's are `F_FULLFSYNC`.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;

#[cfg(target_os = "linux")]
pub use self::linux::*;
#[cfg(target_os = "macos")]
pub use self::macos::*;

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn a_scratch_file_is_read_from_its_start_by_its_path() {
        let scratch = ScratchFile::create().expect("created");
        scratch.file().write_all(b"content").expect("written");
        drop_cached_pages(scratch.file()).expect("dropped");
        assert_eq!(std::fs::read(scratch.path()).expect("read"), b"content");
    }
}
