//! The data directory of a member: layout, lock and identity.
//!
//! ```text
//!  LOCK           flocked while a process runs the member; holds its pid
//!  member.json    format, cluster and member id; written before anything else, so a directory
//!                 without it that holds other files is not ours
//!  directories.json  the id of this directory, and those of the peers'; only in a cluster of several
//!  wal/  snap/    truth: the log, and snapshots that cover what the log no longer holds; `wal` is a
//!                 link where the log has a disk of its own
//!  wal.synced     how far the log is synced
//!  member         keeps etcd from starting here: it would need a directory of this name, and begin
//!                 an empty cluster in it
//!  reserve.0, .1  empty space that the log gets when the disk is full
//!  sled/          applied state, disposable: the file `values`, and sled's `index/` of it. Releases
//!                 that have sled itself here wipe both
//!  sled/summary   left by a clean stop for the next start; earlier releases remove it
//!  restoring/     a restore in progress, or an interrupted one
//!  damaged-N/     the files that a salvage has replaced; never read
//!  set-aside-N/   a former member's [store](crate::set_aside); never read
//! ```

use std::fs::{DirEntry, File, OpenOptions};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use base::file::Survives;
use rustix::fs::FlockOperation;
use rustix::io::Errno;
use serde::{Deserialize, Serialize};

use crate::disk::{Disk, OsDisk, is_out_of_space, lacks_resources, sync_above};
use crate::mvcc::Identity;
use crate::open_error::OpenError;
use crate::values::Values;

const FORMAT: u32 = 1;
const LOCK: &str = "LOCK";
const MEMBER: &str = "member.json";
pub(crate) const WAL: &str = "wal";
const WAL_MARK: &str = "wal.synced";
const SNAPSHOTS: &str = "snap";
const SLED: &str = "sled";
const DIRECTORIES: &str = "directories.json";
pub(crate) const RESERVE: [&str; 2] = ["reserve.0", "reserve.1"];
/// The files of one member besides its log. The identity is first, so that nobody opens a part of the rest.
pub(crate) const HISTORY_FILES: [&str; 5] = [MEMBER, DIRECTORIES, WAL_MARK, SNAPSHOTS, SLED];
const ETCD_GUARD: &str = "member";
/// Content of the file, for people who open it.
const ETCD_GUARD_TEXT: &str = "\
This is the data directory of a Coracle store. This file keeps etcd from starting here, where it
would begin an empty cluster. Use `coracle store`; data moves to etcd with `etcdctl snapshot save`.
";

/// Working directory of a restore until it is finished.
pub(crate) const RESTORING: &str = "restoring";

/// Names that a data directory may contain before `member.json` is written. `fixtures` holds
/// self-signed certificates.
const INITIAL_FILES: [&str; 4] = [LOCK, "member.json.tmp", WAL, "fixtures"];

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct MemberFile {
    format: u32,
    /// Hexadecimal, as etcdctl prints them.
    cluster_id: String,
    member_id: String,
    /// CRC32C of the above, as [`MemberFile::checked`] puts them. Earlier versions wrote none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    checksum: Option<String>,
}

impl MemberFile {
    fn of(identity: Identity) -> Self {
        let mut file = Self {
            format: FORMAT,
            cluster_id: format!("{:016x}", identity.cluster_id),
            member_id: format!("{:016x}", identity.member_id),
            checksum: None,
        };
        file.checksum = Some(file.checked());
        file
    }

    fn checked(&self) -> String {
        let told = format!("{} {} {}", self.format, self.cluster_id, self.member_id);
        format!("{:08x}", crc32c::crc32c(told.as_bytes()))
    }
}

/// A data directory locked by this process. Dropping it unlocks it.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    lock: File,
    pub identity: Identity,
}

impl DataDir {
    /// Locks the data directory `path`, creating it with a new identity from `choose` if there is
    /// none. The log is kept in `wal` if that is given.
    pub fn open(
        disk: &dyn Disk,
        path: &Path,
        wal: Option<&Path>,
        choose: impl FnOnce() -> Identity,
    ) -> Result<Self, OpenError> {
        std::fs::create_dir_all(path).map_err(io_error("create directory", path))?;
        refuse_foreign(path)?;
        // A script that restores etcd has put it there. A cluster's store may have the links of 0.3.0 into it.
        if path.join(ETCD_GUARD).is_dir() && !path.join(MEMBER).is_symlink() {
            return Err(OpenError::MemberFolder { path: path.join(ETCD_GUARD) });
        }
        let lock = lock(path)?;
        if let Some(wal) = wal {
            place_wal(path, wal)?;
        }
        let member = path.join(MEMBER);
        let identity = match std::fs::read(&member) {
            Ok(bytes) => parse(&member, &bytes).map_err(|error| unless_ours(path, error))?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                // Otherwise a power loss could remove the directory with all its content.
                sync_above(path).map_err(io_error("sync the directories above", path))?;
                let identity = choose();
                write_member_on(disk, path, identity)?;
                identity
            }
            Err(source) => return Err(io_error("read", &member)(source)),
        };
        // Left by a restore that was interrupted after its last step.
        let _ = std::fs::remove_dir(path.join(RESTORING));
        let dir = Self { path: path.to_owned(), lock, identity };
        dir.create_folders()?;
        guard_from_etcd(path);
        disk.sync_dir(path).map_err(io_error("sync directory", path))?;
        Ok(dir)
    }

    /// Locks the directory of an existing member. If its identity file is damaged, that error is
    /// returned too, and the caller has to set `identity`.
    pub(crate) fn open_damaged(path: &Path) -> Result<(Self, Option<OpenError>), OpenError> {
        let member = path.join(MEMBER);
        let bytes =
            base::file::optional(std::fs::read(&member)).map_err(io_error("read", &member))?;
        let parsed = parse(&member, &bytes.unwrap_or_default());
        let (identity, damage) = match parsed.map_err(|error| unless_ours(path, error)) {
            Ok(identity) => (identity, None),
            Err(error) if error.is_damage() => (Identity::default(), Some(error)),
            Err(error) => return Err(error),
        };
        let dir = Self { path: path.to_owned(), lock: lock(path)?, identity };
        // A member that has never run may still get its log elsewhere.
        if dir.wal_mark().exists() {
            dir.create_folders()?;
        }
        Ok((dir, damage))
    }

    fn create_folders(&self) -> Result<(), OpenError> {
        for sub in [self.wal(), self.snapshots()] {
            std::fs::create_dir_all(&sub).map_err(io_error("create directory", &sub))?;
        }
        Ok(())
    }

    /// True if `path` is a member's data directory already.
    pub fn is_known(path: &Path) -> bool {
        path.join(MEMBER).exists()
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The files that hold space for the log.
    pub fn reserve(&self) -> [PathBuf; 2] {
        RESERVE.map(|name| self.path.join(name))
    }

    pub fn wal(&self) -> PathBuf {
        self.path.join(WAL)
    }

    /// The file that records how far the log is synced.
    pub fn wal_mark(&self) -> PathBuf {
        self.path.join(WAL_MARK)
    }

    pub fn snapshots(&self) -> PathBuf {
        snapshots_in(&self.path)
    }

    pub fn sled(&self) -> PathBuf {
        self.path.join(SLED)
    }

    /// The write-behind database.
    pub fn index(&self) -> PathBuf {
        self.sled().join("index")
    }

    pub fn values(&self) -> PathBuf {
        self.sled().join("values")
    }

    pub fn summary(&self) -> PathBuf {
        self.sled().join("summary")
    }

    pub fn directories(&self) -> PathBuf {
        self.path.join(DIRECTORIES)
    }

    /// Removes the files of a stopped member. Its identity goes last, so that a crash leaves a blank member.
    pub fn clear(&self) -> io::Result<()> {
        base::file::remove(&self.wal_mark(), Survives::PowerLoss)?;
        // The log's directory may lie elsewhere.
        for entry in entries(&self.wal())? {
            base::file::remove(&entry?.path(), Survives::PowerLoss)?;
        }
        for folder in [self.sled(), self.snapshots()] {
            base::file::optional(std::fs::remove_dir_all(folder))?;
        }
        for name in RESERVE.into_iter().chain([ETCD_GUARD, MEMBER]) {
            base::file::remove(&self.path.join(name), Survives::PowerLoss)?;
        }
        Ok(())
    }

    /// Unlocks the directory for another process.
    pub fn release(&self) {
        if let Err(error) = rustix::fs::flock(&self.lock, FlockOperation::Unlock) {
            tracing::warn!(%error, "cannot unlock {}", self.path.display());
        }
    }
}

/// Creates the file that keeps etcd out. A directory that cannot take it is still usable.
pub fn guard_from_etcd(path: &Path) {
    let guard = path.join(ETCD_GUARD);
    let created = OpenOptions::new().write(true).create_new(true).open(&guard);
    match created.and_then(|mut file| file.write_all(ETCD_GUARD_TEXT.as_bytes())) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
            tracing::warn!(%error, "cannot create {}, which keeps etcd out", guard.display());
        }
        Ok(()) | Err(_) => {}
    }
}

/// True if `path` has the name of a file that a member keeps in its directory.
pub(crate) fn is_own_file(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let name = name.strip_suffix(".tmp").unwrap_or(&name);
    [LOCK, MEMBER, DIRECTORIES, WAL, WAL_MARK, SNAPSHOTS, SLED, RESTORING].contains(&name)
        || RESERVE.contains(&name)
}

/// Names that file systems and tools put into a directory that is otherwise empty.
const INCIDENTAL: [&str; 6] = ["lost+found", ".snapshot", ".zfs", ".DS_Store", ".keep", ".gitkeep"];

/// The entries of `dir` without incidental ones, such as the `lost+found` of a new file system.
pub fn entries(dir: &Path) -> io::Result<impl Iterator<Item = io::Result<DirEntry>> + use<>> {
    let all = std::fs::read_dir(dir)?;
    let is_incidental = |entry: &DirEntry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        INCIDENTAL.contains(&name.as_str()) || name.starts_with(Values::TEMPORARY_PREFIX)
    };
    Ok(all.filter(move |entry| !entry.as_ref().is_ok_and(is_incidental)))
}

/// The snapshot directory in the data directory `path`.
pub fn snapshots_in(path: &Path) -> PathBuf {
    path.join(SNAPSHOTS)
}

/// The identity file in the data directory `path`.
pub fn member_in(path: &Path) -> PathBuf {
    path.join(MEMBER)
}

/// The identity in the data directory `path`, unless that is missing or damaged.
pub(crate) fn identity_in(path: &Path) -> Option<Identity> {
    let file = member_in(path);
    parse(&file, &std::fs::read(&file).ok()?).ok()
}

/// Makes `path`, which holds a restored snapshot, a member's directory.
pub fn write_member(path: &Path, identity: Identity) -> Result<(), OpenError> {
    write_member_on(&OsDisk, path, identity)
}

/// Writes the identity file of the running member in `path` again if the next start would refuse it. Blocks.
pub(crate) fn repair_member(path: &Path, identity: Identity) {
    let file = path.join(MEMBER);
    let is_whole = match std::fs::read(&file) {
        Ok(bytes) => parse(&file, &bytes).is_ok(),
        Err(error) => lacks_resources(&error),
    };
    // An emptied directory must stay so: its member has to join anew.
    if is_whole || !path.join(WAL).is_dir() {
        return;
    }
    let file = file.display();
    match write_member(path, identity) {
        Ok(()) => tracing::warn!(%file, "the identity file was damaged, and is replaced"),
        Err(error) => {
            tracing::error!(%file, %error, "the identity file is damaged; do not restart")
        }
    }
}

fn write_member_on(disk: &dyn Disk, path: &Path, identity: Identity) -> Result<(), OpenError> {
    let content = MemberFile::of(identity);
    let mut bytes = serde_json::to_vec_pretty(&content).expect("plain strings are valid JSON");
    bytes.push(b'\n');
    let target = path.join(MEMBER);
    replace_file(disk, &target, &bytes).map_err(io_error("write", &target))
}

/// Replaces a small file, atomically and durably.
pub(crate) fn replace_file(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary = base::file::with_ending(path, "tmp");
    let file = disk.create_growing(&temporary)?;
    file.write_at(bytes, 0)?;
    file.sync()?;
    disk.rename(&temporary, path)?;
    disk.sync_dir(base::file::parent(path))
}

/// Reads `member.json`. A file of another kind is foreign; one that is nearly right, or does not
/// match its checksum, is damaged.
fn parse(path: &Path, bytes: &[u8]) -> Result<Identity, OpenError> {
    let damaged = |offset: usize, reason: String| OpenError::DamagedMember {
        path: path.to_owned(),
        offset,
        reason,
    };
    let member = match serde_json::from_slice::<MemberFile>(bytes) {
        Ok(member) => member,
        Err(error) => {
            // A later version may have more fields.
            if let Some(format) = format_of(bytes).filter(|format| *format > FORMAT.into()) {
                return Err(OpenError::UnknownFormat { path: path.to_owned(), format });
            }
            if !bytes.windows(IDENTITY_FIELD.len()).any(|window| window == IDENTITY_FIELD) {
                return Err(OpenError::Foreign { path: path.to_owned() });
            }
            let lines = bytes.split_inclusive(|byte| *byte == b'\n').map(<[u8]>::len);
            let before: usize = lines.take(error.line().saturating_sub(1)).sum();
            return Err(damaged(before + error.column().saturating_sub(1), error.to_string()));
        }
    };
    if member.checksum.as_ref().is_some_and(|told| *told != member.checked()) {
        return Err(damaged(0, "it does not match its checksum".to_owned()));
    }
    if member.format != FORMAT {
        let format = member.format.into();
        return Err(OpenError::UnknownFormat { path: path.to_owned(), format });
    }
    let id = |text: &str| {
        u64::from_str_radix(text, 16).map_err(|error| damaged(0, format!("{text:?}: {error}")))
    };
    Ok(Identity { cluster_id: id(&member.cluster_id)?, member_id: id(&member.member_id)? })
}

/// Text by which an identity file is recognized even if it is damaged.
const IDENTITY_FIELD: &[u8] = b"_id\"";

fn format_of(bytes: &[u8]) -> Option<u64> {
    serde_json::from_slice::<serde_json::Value>(bytes).ok()?.get("format")?.as_u64()
}

/// Places the log of the member in `path` into `wal`. A symbolic link records it, so that a later
/// start without that option still finds the log.
fn place_wal(path: &Path, wal: &Path) -> Result<(), OpenError> {
    std::fs::create_dir_all(wal).map_err(io_error("create directory", wal))?;
    let wal = wal.canonicalize().map_err(io_error("find", wal))?;
    let link = path.join(WAL);
    if link.symlink_metadata().is_ok() {
        let present = link.canonicalize().map_err(io_error("find", &link))?;
        return match present == wal {
            true => Ok(()),
            false => Err(OpenError::WalElsewhere { present, asked: wal }),
        };
    }
    check_new_wal(path, &wal)?;
    sync_above(&wal).map_err(io_error("sync the directories above", &wal))?;
    std::os::unix::fs::symlink(&wal, &link).map_err(io_error("create link", &link))
}

/// Refuses the directory `wal` if it has content, and the member in `path` has no log yet.
pub(crate) fn check_new_wal(path: &Path, wal: &Path) -> Result<(), OpenError> {
    let found = base::file::optional(entries(wal)).map_err(io_error("read directory", wal))?;
    if path.join(WAL).symlink_metadata().is_err()
        && found.is_some_and(|mut found| found.next().is_some())
    {
        return Err(OpenError::WalNotEmpty { wal: wal.to_owned() });
    }
    Ok(())
}

fn refuse_foreign(path: &Path) -> Result<(), OpenError> {
    let (mut stranger, mut unfinished) = (None, false);
    for entry in entries(path).map_err(io_error("read directory", path))? {
        let entry = entry.map_err(io_error("read directory", path))?;
        let name = entry.file_name();
        if name == MEMBER || name == crate::set_aside::NOTE {
            return Ok(());
        }
        unfinished |= name == RESTORING;
        if !INITIAL_FILES.iter().any(|ours| name == *ours) {
            stranger = Some(entry.path());
        }
    }
    if unfinished {
        return Err(OpenError::Unfinished { dir: path.to_owned() });
    }
    stranger
        .map_or(Ok(()), |stranger| Err(unless_ours(path, OpenError::Foreign { path: stranger })))
}

/// Turns the verdict that `dir` is foreign into damage if a member has run there.
fn unless_ours(dir: &Path, error: OpenError) -> OpenError {
    let has_run = || dir.join(ETCD_GUARD).is_file() && dir.join(WAL).is_dir();
    match error {
        OpenError::Foreign { .. } if has_run() => OpenError::DamagedMember {
            path: dir.join(MEMBER),
            offset: 0,
            reason: "it is missing, or names no member".to_owned(),
        },
        error => error,
    }
}

pub(crate) fn lock(dir: &Path) -> Result<File, OpenError> {
    let path = dir.join(LOCK);
    let mut file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(&path)
        .map_err(io_error("open", &path))?;
    match lock_exclusively(&file) {
        Ok(true) => {}
        Ok(false) => {
            let mut pid = String::new();
            // The pid is only informative.
            let _ = file.read_to_string(&mut pid);
            let pid = pid.trim();
            let pid = if pid.is_empty() { "unknown" } else { pid }.to_owned();
            return Err(OpenError::Locked { dir: dir.to_owned(), pid });
        }
        Err(error) => return Err(io_error("lock", &path)(error)),
    }
    match file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id())) {
        Err(error) if !is_out_of_space(&error) => Err(io_error("write", &path)(error)),
        // A member starts on a full disk, without its pid in the file.
        Ok(()) | Err(_) => Ok(file),
    }
}

/// Locks a file of a data directory; false if another process keeps it. A process that was killed a moment
/// ago may still have it, so this tries for a second.
pub fn lock_exclusively(file: &File) -> io::Result<bool> {
    const ATTEMPTS: u32 = 50;
    for _ in 0..ATTEMPTS {
        match rustix::fs::flock(file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => return Ok(true),
            Err(Errno::WOULDBLOCK) => std::thread::sleep(Duration::from_millis(20)),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(false)
}

pub fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> OpenError + use<> {
    let path = path.to_owned();
    move |source| OpenError::Io { action, path, source }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::open_error::WAY_OUT;

    const IDENTITY: Identity = Identity { cluster_id: 0x1234_5678_9abc_def0, member_id: 0xfe };

    fn parsed(bytes: &[u8]) -> Result<Identity, OpenError> {
        parse(Path::new("/dir/member.json"), bytes)
    }

    fn written() -> Vec<u8> {
        let dir = crate::scratch::in_memory();
        write_member(dir.path(), IDENTITY).expect("the file is written");
        std::fs::read(dir.path().join(MEMBER)).expect("the file is readable")
    }

    #[test]
    fn any_flipped_bit_of_an_identity_is_found() {
        let whole = written();
        assert_eq!(parsed(&whole).expect("it is whole"), IDENTITY);
        for at in 0..whole.len() {
            for bit in 0..8 {
                let mut bytes = whole.clone();
                bytes[at] ^= 1 << bit;
                match parsed(&bytes) {
                    // White space is not checked.
                    Ok(identity) => assert_eq!(identity, IDENTITY, "bit {bit} of byte {at}"),
                    Err(error @ OpenError::DamagedMember { .. }) => {
                        let told = error.to_string();
                        assert!(told.contains("/dir/member.json") && told.contains(WAY_OUT));
                    }
                    Err(error) => panic!("bit {bit} of byte {at}: {error}"),
                }
            }
        }
        for length in 0..whole.len() - 1 {
            assert!(parsed(&whole[..length]).is_err(), "cut to {length}");
        }
    }

    #[test]
    fn newer_formats_and_foreign_files_are_distinguished() {
        let earlier = br#"{"format": 1, "cluster_id": "123456789abcdef0", "member_id": "fe"}"#;
        assert_eq!(parsed(earlier).expect("it is known"), IDENTITY);
        let later = br#"{"format": 2, "cluster_id": "1", "member_id": "fe", "more": []}"#;
        let outcome = parsed(later);
        assert!(matches!(outcome, Err(OpenError::UnknownFormat { format: 2, .. })), "{outcome:?}");
        for other in [&b"{}"[..], b"", b"hello", br#"{"name": "a"}"#] {
            let outcome = parsed(other);
            assert!(matches!(outcome, Err(OpenError::Foreign { .. })), "{outcome:?}");
        }
    }

    #[test]
    fn a_wiped_or_missing_identity_is_damage_where_a_member_has_run() {
        let dir = crate::scratch::in_memory();
        let open = || DataDir::open(&OsDisk, dir.path(), None, || IDENTITY);
        drop(open().expect("it is created"));
        std::fs::write(dir.path().join(MEMBER), [0; 100]).expect("the file is wiped");
        assert!(matches!(open(), Err(OpenError::DamagedMember { .. })));
        std::fs::remove_file(dir.path().join(MEMBER)).expect("the file is removed");
        assert!(matches!(open(), Err(OpenError::DamagedMember { .. })));
    }

    /// etcd creates `member/snap` and `member/wal`, which fails where `member` is a file.
    #[test]
    fn etcd_cannot_start_in_a_data_directory() {
        let dir = crate::scratch::in_memory();
        let open = || DataDir::open(&OsDisk, dir.path(), None, || IDENTITY);
        drop(open().expect("it is created"));
        assert!(std::fs::create_dir_all(dir.path().join("member/snap")).is_err());
        // Directories of earlier versions get the file, too.
        std::fs::remove_file(dir.path().join("member")).expect("the file is removed");
        drop(open().expect("it is opened"));
        assert!(std::fs::create_dir_all(dir.path().join("member/snap")).is_err());
        // A directory of etcd's is still refused.
        let etcd = crate::scratch::in_memory();
        std::fs::create_dir_all(etcd.path().join("member/snap")).expect("it is created");
        let outcome = DataDir::open(&OsDisk, etcd.path(), None, || IDENTITY);
        assert!(matches!(outcome, Err(OpenError::Foreign { .. })), "{outcome:?}");
    }

    #[test]
    fn data_and_log_may_each_be_the_root_of_a_file_system() {
        let [data, wal] = [(); 2].map(|()| crate::scratch::in_memory());
        for root in [&data, &wal] {
            std::fs::create_dir(root.path().join("lost+found")).expect("it is created");
        }
        DataDir::open(&OsDisk, data.path(), Some(wal.path()), || IDENTITY).expect("it is opened");
    }

    /// The content of the lock file is only informative.
    #[test]
    fn a_lock_file_may_contain_anything() {
        let dir = crate::scratch::in_memory();
        let open = || DataDir::open(&OsDisk, dir.path(), None, || IDENTITY);
        drop(open().expect("it is created"));
        for content in [&b"\xff\xfe\x00"[..], b"", &[b'9'; 100_000]] {
            std::fs::write(dir.path().join(LOCK), content).expect("the file is written");
            let held = open().expect("nobody holds it");
            assert_eq!(held.identity, IDENTITY);
            let pid = std::process::id().to_string();
            let refused = open();
            assert!(matches!(&refused, Err(OpenError::Locked { pid: told, .. }) if *told == pid));
        }
    }
}
