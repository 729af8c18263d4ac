//! A saved state, and its file: a header in JSON, then a line for each key of the store.
//!
//! A line is the key as a JSON string, a tab, and the stored value. Values are slices of the file, so reading
//! copies nothing.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use bytes::Bytes;
use objects::object::IndexedMetadata;
use serde::{Deserialize, Serialize};

use super::snapshot::{REGISTRY, is_object};

const KIND: &str = "CoracleState";
const VERSION: u32 = 1;

/// Stored values by their keys.
pub(super) type Entries = BTreeMap<Bytes, Bytes>;

pub struct State {
    /// The time of the cluster's clock at the save, in Unix seconds.
    pub saved_at: i64,
    /// `None` from envtest, whose keys are not the server's to give away.
    pub keys: Option<Keys>,
    pub(super) entries: Entries,
}

/// The keys, in PEM, without which saved tokens and `kube-root-ca.crt` would go stale.
#[derive(Clone, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Keys {
    pub authority_certificate: String,
    pub authority_key: String,
    pub token_key: String,
}

/// The fields that every version of the file has.
#[derive(Deserialize, Serialize)]
struct Format {
    kind: String,
    version: u32,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Header {
    #[serde(flatten)]
    format: Format,
    saved_at: i64,
    entries: usize,
    keys: Option<Keys>,
}

#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error("it is not a saved state; `coracle test save FILE` writes one")]
    NotAState,
    #[error(
        "it has version {0} of the format, and this release reads version {VERSION}; save it again"
    )]
    Version(u32),
    #[error("line {line} is damaged: {reason}; save the state again")]
    Damaged { line: usize, reason: String },
    #[error("it is incomplete, with {found} of {expected} entries; save the state again")]
    Incomplete { found: usize, expected: usize },
    #[error(
        "{0} is not stored as plain JSON, so it cannot be saved to a file; turn encryption off"
    )]
    NotText(String),
}

impl State {
    /// The ranges from which its Services have their addresses.
    pub fn service_ranges(&self) -> Option<apiserver::ServiceRanges> {
        let (_, saved) =
            self.entries.iter().find(|(key, _)| key.ends_with(b"/servicecidrs/kubernetes"))?;
        let saved: serde_json::Value = serde_json::from_slice(saved).ok()?;
        findings::as_flag(&saved["spec"]["cidrs"]).parse().ok()
    }

    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let read = || anyhow::Ok(Self::decode(std::fs::read(path)?.into())?);
        read().with_context(|| format!("cannot use {}", path.display()))
    }

    pub(super) fn decode(file: Bytes) -> Result<Self, FileError> {
        let text = std::str::from_utf8(&file).map_err(|_| FileError::NotAState)?;
        let mut lines = text.lines();
        let header = header(lines.next().unwrap_or_default())?;
        let read = |(line, text): (usize, &str)| {
            let damaged =
                |error: anyhow::Error| FileError::Damaged { line, reason: error.to_string() };
            let (key, value) = entry(text).map_err(damaged)?;
            Ok((key, file.slice_ref(value.as_bytes())))
        };
        let entries = (2..).zip(lines).map(read).collect::<Result<Entries, FileError>>()?;
        if entries.len() != header.entries {
            return Err(FileError::Incomplete { found: entries.len(), expected: header.entries });
        }
        Ok(Self { saved_at: header.saved_at, keys: header.keys, entries })
    }

    pub(super) fn encode(&self) -> Result<String, FileError> {
        let header = Header {
            format: Format { kind: KIND.to_owned(), version: VERSION },
            saved_at: self.saved_at,
            entries: self.entries.len(),
            keys: self.keys.clone(),
        };
        let mut file = serde_json::to_string(&header).expect("a header is plain data") + "\n";
        for (key, value) in &self.entries {
            let is_plain = value.starts_with(b"{") || !is_object(key);
            let key = String::from_utf8_lossy(key);
            let is_line = |text: &&str| is_plain && !text.contains('\n');
            let value = std::str::from_utf8(value).ok().filter(is_line);
            let value = value.ok_or_else(|| FileError::NotText(key.to_string()))?;
            file.extend([serde_json::Value::from(key).to_string().as_str(), "\t", value, "\n"]);
        }
        Ok(file)
    }
}

fn header(line: &str) -> Result<Header, FileError> {
    match serde_json::from_str::<Format>(line) {
        Ok(format) if format.kind != KIND => Err(FileError::NotAState),
        Ok(format) if format.version != VERSION => Err(FileError::Version(format.version)),
        Ok(_) => serde_json::from_str(line)
            .map_err(|error| FileError::Damaged { line: 1, reason: error.to_string() }),
        Err(_) => Err(FileError::NotAState),
    }
}

fn entry(line: &str) -> anyhow::Result<(Bytes, &str)> {
    let (key, value) = line.split_once('\t').context("it has no tab")?;
    let key: String = serde_json::from_str(key)?;
    anyhow::ensure!(key.starts_with(REGISTRY), "its key does not begin with {REGISTRY}");
    if is_object(key.as_bytes()) {
        IndexedMetadata::read(value.as_bytes())?;
    }
    Ok((key.into(), value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state() -> State {
        let entries = [
            ("/registry/allocations/servicenodeports/30000", "default/web"),
            ("/registry/clusterroles/a\tb\n", r#"{"metadata":{"name":"a\tb\n"}}"#),
        ];
        State {
            saved_at: 7,
            keys: None,
            entries: entries.into_iter().map(|(key, value)| (key.into(), value.into())).collect(),
        }
    }

    #[test]
    fn a_file_gives_the_state_back() {
        let read = State::decode(state().encode().expect("text").into()).expect("accepted");
        assert_eq!((read.saved_at, read.entries), (7, state().entries));
    }

    #[test]
    fn other_and_damaged_files_are_refused() {
        let good = state().encode().expect("text");
        let without_last = good.lines().take(2).collect::<Vec<_>>().join("\n");
        for (file, told) in [
            (String::new(), "not a saved state"),
            (r#"{"kind":"Pod","version":1}"#.to_owned(), "not a saved state"),
            (r#"{"kind":"CoracleState","version":2}"#.to_owned(), "version 2"),
            (r#"{"kind":"CoracleState","version":1}"#.to_owned(), "line 1"),
            (without_last, "1 of 2 entries"),
            (good[..good.len() - 3].to_owned(), "line 3"),
            (good.replace("/registry/alloc", "/alloc"), "line 2"),
        ] {
            let refusal = State::decode(file.into()).err().expect(told).to_string();
            assert!(refusal.contains(told), "{refusal}");
        }
    }

    #[test]
    fn encrypted_values_are_not_written() {
        let mut state = state();
        state.entries.insert("/registry/secrets/a/b".into(), "k8s:enc:aescbc:v1:key:…".into());
        assert!(matches!(state.encode(), Err(FileError::NotText(_))));
    }
}
