//! The providers of a server without their secrets, and the choice of those that it may write with.
//!
//! The invariant among servers that share a store: each reads what any of them writes.

use std::collections::{BTreeMap, BTreeSet};

use base::order::CollectOrdered;
use serde::{Deserialize, Serialize};

use super::keys::{IDENTITY, Keys, Provider};

/// The IDs of providers by prefix of the store's keys. The longest prefix counts, and its first provider writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Table(BTreeMap<String, Vec<String>>);

/// The reason why a configuration cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error(
        "{server} writes {prefix} with {provider}, which this server's EncryptionConfiguration lacks; \
         keep that provider in the file until all objects are rewritten"
    )]
    StillWritten { server: String, prefix: String, provider: String },
    #[error(
        "{key} is stored with {provider}, which this server's EncryptionConfiguration lacks; keep \
         that provider in the file until all objects are rewritten"
    )]
    StillStored { key: String, provider: String },
    #[error(
        "the servers have no encryption provider for {prefix} in common; give all of them the same \
         EncryptionConfiguration"
    )]
    NothingInCommon { prefix: String },
    #[error(
        "server {server} runs Coracle 0.1.0 and may lack {provider}; first add that as the \
         second entry of the EncryptionConfiguration on all servers"
    )]
    Unannounced { server: String, provider: String },
}

pub struct Choice {
    /// The configured providers, led by one that all servers read.
    pub table: Table,
    /// The reason why the rewrite waits; `None` if all servers write with this one's first providers.
    pub waiting: Option<String>,
}

impl Table {
    pub fn from_keys(keys: &Keys) -> Self {
        let ids = |prefix: &String| keys.providers(prefix.as_bytes()).map(Provider::id).collect();
        Self(keys.prefixes().map(|prefix| (prefix.clone(), ids(prefix))).collect())
    }

    /// Never empty: a key without providers is stored in clear.
    fn readers(&self, key: &[u8]) -> Vec<&str> {
        let longest = self.0.iter().rfind(|(prefix, _)| key.starts_with(prefix.as_bytes()));
        match longest {
            Some((_, ids)) if !ids.is_empty() => ids.iter().map(String::as_str).collect(),
            _ => vec![IDENTITY],
        }
    }

    pub fn writer(&self, key: &[u8]) -> &str {
        self.readers(key)[0]
    }

    fn reads(&self, prefix: &str, provider: &str) -> bool {
        self.readers(prefix.as_bytes()).contains(&provider)
    }

    pub fn has_all_of(&self, other: &Self) -> bool {
        self.0.keys().chain(other.0.keys()).all(|prefix| {
            other.readers(prefix.as_bytes()).iter().all(|provider| self.reads(prefix, provider))
        })
    }

    /// A prefix under which this table cannot read the writes of `other`.
    pub fn unreadable_prefix<'a>(&'a self, other: &'a Self) -> Option<&'a String> {
        let mut prefixes = self.0.keys().chain(other.0.keys());
        prefixes.find(|prefix| !self.reads(prefix, other.writer(prefix.as_bytes())))
    }

    /// Fails unless this table reads all that `server` writes with `other`.
    pub fn check_reads(&self, server: &str, other: &Self) -> Result<(), Refusal> {
        let Some(prefix) = self.unreadable_prefix(other) else { return Ok(()) };
        Err(Refusal::StillWritten {
            server: server.to_owned(),
            prefix: prefix.clone(),
            provider: other.writer(prefix.as_bytes()).to_owned(),
        })
    }

    /// Chooses the writers of a server with this configuration. `others` has the tables of the other servers by name.
    pub fn choose(&self, others: &BTreeMap<String, Self>) -> Result<Choice, Refusal> {
        for (name, other) in others {
            self.check_reads(&format!("server {name}"), other)?;
        }
        let tables = others.values().chain([self]);
        let prefixes: BTreeSet<&String> = tables.flat_map(|table| table.0.keys()).collect_set();
        let mut table = Self::default();
        for &prefix in &prefixes {
            let mut ids = self.readers(prefix.as_bytes());
            let writer = (0..ids.len())
                .filter(|&at| others.values().all(|other| other.reads(prefix, ids[at])))
                // Clear text is the last resort, unless the file puts it first.
                .min_by_key(|&at| at > 0 && ids[at] == IDENTITY)
                .ok_or_else(|| Refusal::NothingInCommon { prefix: prefix.clone() })?;
            ids[..=writer].rotate_right(1);
            // Without this condition, the servers would keep each other's former prefixes for good.
            if ids != table.readers(prefix.as_bytes()) {
                table.0.insert(prefix.clone(), ids.into_iter().map(str::to_owned).collect());
            }
        }
        let waiting = prefixes.iter().find_map(|prefix| self.waiting(prefix, &table, others));
        Ok(Choice { table, waiting })
    }

    fn waiting(
        &self,
        prefix: &str,
        chosen: &Self,
        others: &BTreeMap<String, Self>,
    ) -> Option<String> {
        let key = prefix.as_bytes();
        let first = self.writer(key);
        if let Some((name, _)) = others.iter().find(|(_, other)| !other.reads(prefix, first)) {
            return Some(format!(
                "{prefix} is still written with {}, because server {name} lacks {first}; start \
                 that server with the same EncryptionConfiguration",
                chosen.writer(key)
            ));
        }
        let (name, other) = others.iter().find(|(_, other)| other.writer(key) != first)?;
        Some(format!(
            "{prefix} is not rewritten yet, because server {name} writes with {} and this one with \
             {first}; put the same provider first on all servers",
            other.writer(key)
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads `PREFIX=ID,ID PREFIX=ID`.
    fn table(text: &str) -> Table {
        let mut table = Table::default();
        for (prefix, ids) in text.split(' ').filter_map(|entry| entry.split_once('=')) {
            table.0.insert(prefix.to_owned(), ids.split(',').map(str::to_owned).collect());
        }
        table
    }

    #[test]
    fn a_server_writes_only_what_the_others_read() {
        for (own, other, chosen, waits) in [
            ("/s=old,new", "/s=old", "/s=old,new", false),
            ("/s=new,old", "/s=old", "/s=old,new", true),
            ("/s=new,old", "/s=old,new", "/s=new,old", true),
            ("/s=new", "/s=new,old", "/s=new", false),
            ("/s=new,identity", "", "/s=identity,new", true),
            ("", "/s=identity,new", "", false),
            ("/s=new,identity,old", "/s=old,identity", "/s=old,new,identity", true),
            ("/s=identity,old", "/s=old,identity", "/s=identity,old", true),
            ("/=k,identity", "/s=k,identity", "/=identity,k /s=k,identity", true),
        ] {
            let others = BTreeMap::from([("b".to_owned(), table(other))]);
            let choice = table(own).choose(&others).expect(own);
            assert_eq!(choice.table, table(chosen), "{own} beside {other}");
            assert_eq!(choice.waiting.is_some(), waits, "{own} beside {other}");
        }
    }

    #[test]
    fn a_server_has_to_read_what_the_others_write() {
        for (own, other) in
            [("/s=new", "/s=old,new"), ("", "/s=k,identity"), ("/s=k", ""), ("/s=k", "/=k")]
        {
            let others = BTreeMap::from([("b".to_owned(), table(other))]);
            let choice = table(own).choose(&others);
            assert!(matches!(choice, Err(Refusal::StillWritten { .. })), "{own} beside {other}");
        }
    }
}
