//! The entries of a nested bucket in another program's file.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use super::{BoltError, Bucket, Cursor, FileSource, Reader, Value};

/// Levels of buckets below the one that is read.
const MAX_DEPTH: usize = 8;

/// Values by the names of the buckets that lead to them, and their key.
type Entries = BTreeMap<Vec<String>, Vec<u8>>;

/// Everything below the bucket that `names` lead to. Empty if there is none.
pub fn read_bolt_bucket(path: &Path, names: &[&str]) -> io::Result<Entries> {
    let file = std::fs::File::open(path)?;
    let source = FileSource { length: file.metadata()?.len(), file };
    let read = || {
        let (reader, mut all) = (Reader::open(&source)?, Entries::new());
        walk(&reader, reader.root()?, names, &[], &mut all).map(|()| all)
    };
    read().map_err(io::Error::other)
}

fn walk(
    reader: &Reader<'_>,
    mut cursor: Cursor<'_>,
    names: &[&str],
    above: &[String],
    all: &mut Entries,
) -> Result<(), BoltError> {
    while let Some((key, value)) = cursor.next()? {
        let name = String::from_utf8_lossy(key).into_owned();
        let inner = |bucket: &Bucket| Cursor::new(reader, bucket);
        match (value, names) {
            (Value::Bucket(bucket), [first, rest @ ..]) if *first == name => {
                walk(reader, inner(&bucket)?, rest, above, all)?
            }
            (Value::Bucket(bucket), []) if above.len() < MAX_DEPTH => {
                walk(reader, inner(&bucket)?, names, &[above, &[name]].concat(), all)?;
            }
            (Value::Bytes(bytes), []) => {
                drop(all.insert([above, &[name]].concat(), bytes.to_vec()))
            }
            _ => {}
        }
    }
    Ok(())
}
