//! The reader of kine's SQLite database.

use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::files::{self, cannot};
use store::snapshot::Contents;

use super::stores::BOOTSTRAP;
use crate::moving::objects::REGISTRY;

const SMALLEST_PAGE: u64 = 512;
const LOG_HEADER: u64 = 32;
const FRAME_HEADER: u64 = 24;

fn beside(path: &Path, ending: &str) -> PathBuf {
    PathBuf::from(format!("{}{ending}", path.display()))
}

/// Opens a copy, because SQLite writes beside a database that it reads, and applies its log.
pub fn read(path: &Path, scratch: &Path) -> anyhow::Result<Contents> {
    let copy = scratch.join("state.db");
    require_whole(path)?;
    for ending in ["", "-wal"] {
        let [from, to] = [path, &copy].map(|path| beside(path, ending));
        if from.exists() {
            std::fs::copy(&from, to).with_context(cannot("copy", &from))?;
        }
    }
    let database = rusqlite::Connection::open(copy)?;
    let verdict: String = database.query_row("PRAGMA quick_check(1)", [], |row| row.get(0))?;
    ensure!(verdict == "ok", "it is damaged: {}", verdict.replace('\n', " "));
    let latest = "SELECT CAST(name AS BLOB), value, created, create_revision, id, lease FROM kine \
        WHERE id IN (SELECT MAX(id) FROM kine GROUP BY name) AND NOT deleted";
    let mut statement = database.prepare(latest).context("it is no database of kine")?;
    let (mut rows, mut contents) = (statement.query([])?, Contents::new(scratch));
    while let Some(row) = rows.next()? {
        let (key, changed): (Vec<u8>, i64) = (row.get(0)?, row.get(4)?);
        if [REGISTRY, BOOTSTRAP].iter().any(|prefix| key.starts_with(prefix.as_bytes())) {
            let created = if row.get(2)? { changed } else { row.get(3)? };
            let value = row.get::<_, Option<Vec<u8>>>(1)?.unwrap_or_default();
            contents.add(key.into(), value.into(), (created, changed), row.get(5)?);
        }
    }
    Ok(contents)
}

/// SQLite takes a log that is cut or missing for an earlier moment, and reports nothing.
fn require_whole(path: &Path) -> anyhow::Result<()> {
    let (log, index, mut header) = (beside(path, "-wal"), beside(path, "-shm"), [0; 100]);
    let length = |path: &Path| path.metadata().map_or(0, |found| found.len());
    ensure!(
        length(path).is_multiple_of(SMALLEST_PAGE),
        "it ends within a page, so it has been cut short"
    );
    if files::open(&index).is_ok_and(|mut file| file.read_exact(&mut header).is_ok()) {
        ensure!(
            length(&log) >= needed_log(&header),
            "{} lacks its latest writes; put the whole file there, or remove {} to do without them",
            log.display(),
            index.display()
        );
    } else if !log.exists() {
        eprintln!(
            "note: there is no {}; if k3s has left one, the latest writes are in it",
            log.display()
        );
    }
    Ok(())
}

/// The length of the log by the header of its index, or 0 if the database has all of it.
fn needed_log(header: &[u8; 100]) -> u64 {
    let number = |at: usize| u32::from_ne_bytes(std::array::from_fn(|offset| header[at + offset]));
    let (page, frames, copied) =
        (u16::from_ne_bytes([header[14], header[15]]), number(16), number(96));
    match frames > copied {
        true => LOG_HEADER + u64::from(frames) * (FRAME_HEADER + u64::from(page)),
        false => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_is_applied_and_a_cut_one_is_refused() -> anyhow::Result<()> {
        let (source, scratch) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let path = source.path().join("state.db");
        let open = rusqlite::Connection::open(&path)?;
        open.execute_batch(
            "PRAGMA journal_mode=WAL; CREATE TABLE kine (id, name, created, deleted, create_revision, lease, value);
             INSERT INTO kine VALUES (1, '/registry/a', 1, 0, 0, 0, x'00'), (2, '/registry/b', 1, 0, 0, 0, x'00');
             INSERT INTO kine VALUES (3, '/registry/a', 0, 1, 1, 0, NULL);",
        )?;
        let contents = read(&path, scratch.path())?;
        assert!(contents.get(b"/registry/a").is_none() && contents.get(b"/registry/b").is_some());
        let log = std::fs::File::options().write(true).open(beside(&path, "-wal"))?;
        log.set_len(log.metadata()?.len() - 1)?;
        assert!(
            require_whole(&path).is_err_and(|error| error.to_string().contains("latest writes"))
        );
        Ok(())
    }
}
