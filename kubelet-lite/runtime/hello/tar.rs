//! `tar`, as far as `kubectl cp` needs it: files, directories and symbolic links, without compression.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;

use crate::files;
use crate::tools::{Options, Outcome, fault, named};

const BLOCK: u64 = 512;
const NAME_BYTES: usize = 100;
/// Largest size that a header's octal digits hold.
const MAX_FILE_BYTES: u64 = (1 << 33) - 1;
/// Largest entry that describes the next one.
const MAX_EXTENSION_BYTES: u64 = 1 << 20;

pub fn tar(args: &[&str]) -> Outcome {
    let first = format!("-{}", args.first().unwrap_or(&"").trim_start_matches('-'));
    let args: Vec<&str> =
        [first.as_str()].into_iter().chain(args.iter().skip(1).copied()).collect();
    let options = Options::parse(&args, "cxm", "fC")?;
    if options.has('c') == options.has('x') {
        return Err(fault("one of -c and -x is needed"));
    }
    let (path, directory) = (options.value('f').unwrap_or("-"), options.value('C').unwrap_or("."));
    let mut archive = if options.has('c') { files::create(path)? } else { files::open(path)? };
    named(directory, std::env::set_current_dir(directory))?;
    if options.has('x') {
        return extract(&mut archive).map(|()| 0);
    }
    options.operands.iter().try_for_each(|path| add(&mut archive, path))?;
    archive.write_all(&[0; 2 * BLOCK as usize]).map(|()| 0)
}

fn add(archive: &mut File, path: &str) -> io::Result<()> {
    let file = named(path, fs::symlink_metadata(path))?;
    let link = fs::read_link(path).unwrap_or_default().display().to_string();
    let name = path.trim_start_matches('/');
    let mut entry = |kind: u8, size: u64, content: &mut dyn Read| -> io::Result<()> {
        archive.write_all(&header(name, &link, kind, size, &file))?;
        let padded = content.take(size).chain(io::repeat(0));
        io::copy(&mut padded.take(size.next_multiple_of(BLOCK)), archive).map(drop)
    };
    for (kind, text) in [(b'L', name), (b'K', link.as_str())] {
        if text.len() > NAME_BYTES {
            entry(kind, text.len() as u64, &mut text.as_bytes())?;
        }
    }
    if file.is_dir() {
        entry(b'5', 0, &mut io::empty())?;
        let parent = path.trim_end_matches('/');
        files::names_in(path)?.iter().try_for_each(|name| add(archive, &format!("{parent}/{name}")))
    } else if file.is_symlink() {
        entry(b'2', 0, &mut io::empty())
    } else if file.is_file() && file.len() <= MAX_FILE_BYTES {
        entry(b'0', file.len(), &mut files::open(path)?)
    } else {
        Err(fault(&format!("{path}: special files and those of 8 GiB are not supported")))
    }
}

fn header(
    name: &str,
    link: &str,
    kind: u8,
    size: u64,
    file: &fs::Metadata,
) -> [u8; BLOCK as usize] {
    let mut header = [0_u8; BLOCK as usize];
    let (mode, time) = (file.mode() & 0o7777, file.mtime().max(0));
    // Mode, owner, group, size, time, and blanks where the checksum goes.
    let numbers = format!("{mode:07o} 0000000 0000000 {size:011o} {time:011o} {:8}", "");
    for (at, text) in [(0, name), (100, numbers.as_str()), (157, link), (257, "ustar  ")] {
        let length = text.len().min(NAME_BYTES);
        header[at..at + length].copy_from_slice(&text.as_bytes()[..length]);
    }
    header[156] = kind;
    let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
    header[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
    header
}

fn extract(archive: &mut File) -> io::Result<()> {
    let (mut long_name, mut long_link) = (None, None);
    let mut header = [0_u8; BLOCK as usize];
    loop {
        archive.read_exact(&mut header)?;
        if header == [0; BLOCK as usize] {
            return io::copy(archive, &mut io::sink()).map(drop);
        }
        let (mode, size) = (octal(&header[100..108])?, octal(&header[124..136])?);
        let mut content = (&*archive).take(size);
        let mut extension = || io::read_to_string((&mut content).take(MAX_EXTENSION_BYTES));
        match header[156] {
            b'L' => long_name = Some(text(extension()?.as_bytes())),
            b'K' => long_link = Some(text(extension()?.as_bytes())),
            b'x' => {
                let records = extension()?;
                let find = |key: &str| {
                    records
                        .lines()
                        .find_map(|line| line.split_once(' ')?.1.strip_prefix(key))
                        .map(str::to_owned)
                };
                (long_name, long_link) = (find("path="), find("linkpath="));
            }
            kind => {
                let name = long_name.take().unwrap_or(format!(
                    "{}/{}",
                    text(&header[345..500]),
                    text(&header[..100])
                ));
                let link = long_link.take().unwrap_or(text(&header[157..257]));
                named(
                    &name,
                    place(name.trim_matches('/'), kind, mode as u32, &link, &mut content),
                )?;
            }
        }
        let rest = content.limit() + size.next_multiple_of(BLOCK) - size;
        io::copy(&mut (&*archive).take(rest), &mut io::sink())?;
    }
}

fn place(name: &str, kind: u8, mode: u32, link: &str, content: &mut impl Read) -> io::Result<()> {
    let path = Path::new(name);
    if name.split('/').any(|part| part == "..") || path.ancestors().skip(1).any(Path::is_symlink) {
        return Err(fault("the path leads out of the directory"));
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let _ = fs::remove_file(path);
    match kind {
        b'5' => fs::create_dir_all(path),
        b'2' => symlink(link, path),
        b'0' | 0 => {
            io::copy(content, &mut File::create(path)?)?;
            fs::set_permissions(path, fs::Permissions::from_mode(mode & 0o777))
        }
        _ => Err(fault("this type of entry is not supported")),
    }
}

fn text(field: &[u8]) -> String {
    String::from_utf8_lossy(field.split(|byte| *byte == 0).next().unwrap_or(field)).into_owned()
}

fn octal(field: &[u8]) -> io::Result<u64> {
    u64::from_str_radix(text(field).trim(), 8).map_err(|_| fault("not a tar archive"))
}
