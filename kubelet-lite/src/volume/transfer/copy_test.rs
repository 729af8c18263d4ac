//! Copies that follow their volumes.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, symlink};
use std::path::Path;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::copy::{SETTLING_SECONDS, VolumeCopy};
use super::{Archive, Consistency, Room, VOLUME};
use crate::pause::MappedFiles;

fn update(copy: &mut VolumeCopy) -> io::Result<()> {
    copy.update(&MappedFiles::new(Some([].into())), &mut || Ok(()))
}

fn assert_same(copy: VolumeCopy, volume: &Path) -> io::Result<()> {
    let mut copied = Vec::new();
    copy.write(&mut Archive::new(&mut copied))?;
    let mut read = Vec::new();
    let consistency = Archive::new(&mut read).add_idle(volume, Path::new(VOLUME))?;
    assert_eq!(consistency, Consistency::OneInstant);
    assert!(copied == read, "the copy differs from its volume");
    Ok(())
}

/// One of the things that a pod does to its files. It may fail, as for a file that is missing.
fn change(volume: &Path, random: &mut StdRng) -> io::Result<()> {
    let mut name = || volume.join(["a", "b", "c", "d/e", "d"][random.random_range(0..5)]);
    let [path, other] = [name(), name()];
    let offset = random.random_range(0..700_000);
    let open = || File::options().write(true).create(true).truncate(false).open(&path);
    match random.random_range(0..10) {
        0 => fs::rename(&path, other),
        1 => fs::remove_file(&path),
        2 => fs::hard_link(&path, other),
        3 => fs::create_dir(volume.join("d")),
        4 => symlink("/nowhere/at/all", &path),
        5 => open()?.set_len(offset),
        6 => open()?.write_all_at(&[0; 9000], offset),
        _ => open()?.write_all_at(&[random.random(); 9000], offset),
    }
}

fn follow_changes(place: &Path) -> io::Result<()> {
    for seed in 0..20 {
        let mut random = StdRng::seed_from_u64(seed);
        let volume = tempfile::tempdir_in(place)?;
        let mut copy = VolumeCopy::new(volume.path(), Room::whole(place))?;
        for _ in 0..4 {
            (0..8).for_each(|_| _ = change(volume.path(), &mut random));
            update(&mut copy)?;
        }
        assert!(copy.is_current(&mut || Ok(()))?, "seed {seed}");
        assert_same(copy, volume.path())?;
    }
    Ok(())
}

#[test]
fn the_last_pass_leaves_what_the_volume_has() -> io::Result<()> {
    follow_changes(tempfile::tempdir()?.path())
}

#[test]
fn a_change_after_the_pass_is_noticed() -> io::Result<()> {
    let volume = tempfile::tempdir()?;
    let mut copy = VolumeCopy::new(volume.path(), Room::whole(&std::env::temp_dir()))?;
    update(&mut copy)?;
    fs::write(volume.path().join("late"), "")?;
    assert!(!copy.is_current(&mut || Ok(()))?);
    Ok(())
}

#[test]
fn a_settled_file_is_read_again_only_if_it_is_mapped() -> io::Result<()> {
    // A file in memory is always read again.
    let volume = tempfile::tempdir_in("/var/tmp")?;
    let file = volume.path().join("table");
    fs::write(&file, "rows")?;
    let written = file.metadata()?;
    let age = || jiff::Timestamp::now().as_second() - written.ctime();
    tests::eventually("the file's age", || age() > SETTLING_SECONDS);
    let mut copy = VolumeCopy::new(volume.path(), Room::whole(volume.path()))?;
    let mut count_steps = |mapped: MappedFiles| {
        let mut steps = 0;
        copy.update(&mapped, &mut || {
            steps += 1;
            Ok(())
        })?;
        io::Result::Ok(steps)
    };
    let first = count_steps(MappedFiles::new(Some([].into())))?;
    let idle = count_steps(MappedFiles::new(Some([].into())))?;
    assert!(idle < first);
    assert_eq!(count_steps(MappedFiles::new(Some([written.ino()].into())))?, idle + 1);
    // It may have been written to and unmapped since.
    assert_eq!(count_steps(MappedFiles::new(Some([].into())))?, idle + 1);
    assert_eq!(count_steps(MappedFiles::new(Some([].into())))?, idle);
    Ok(())
}
