//! Parser of `--config-file`: etcd's YAML, with flag names as keys and two blocks for TLS.
//!
//! Durations are integers of nanoseconds, as Go encodes them, or text such as `10m`. Every value keeps its
//! line for error messages.

use std::collections::BTreeMap;

use findings::{Findings, Yaml, YamlError, YamlNode};

use crate::flags::{self, Flag};

/// One setting of the file.
#[derive(Debug)]
pub struct Entry {
    pub flag: &'static Flag,
    /// Key in the file, with its block.
    pub key: String,
    pub text: String,
    pub line: u64,
}

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum FileError {
    #[error("{0}")]
    Unreadable(String),
    #[error("{path} is not a YAML map of settings: {reason}")]
    Yaml { path: String, reason: String },
    #[error("unknown key {key:?} ({path}, line {line}): check its spelling and its indentation")]
    Unknown { path: String, key: String, line: u64 },
    #[error("invalid value for {key} ({path}, line {line}): {expected} is expected")]
    Shape { path: String, key: String, line: u64, expected: &'static str },
}

/// Keys of `client-transport-security` and the equivalent flags.
const CLIENT_BLOCK: [(&str, &str); 9] = [
    ("cert-file", "cert-file"),
    ("key-file", "key-file"),
    ("client-cert-file", "client-cert-file"),
    ("client-key-file", "client-key-file"),
    ("client-cert-auth", "client-cert-auth"),
    ("trusted-ca-file", "trusted-ca-file"),
    ("auto-tls", "auto-tls"),
    ("allowed-cn", "client-cert-allowed-cn"),
    ("allowed-hostname", "client-cert-allowed-hostname"),
];

/// Keys of `peer-transport-security` and the equivalent flags.
const PEER_BLOCK: [(&str, &str); 10] = [
    ("cert-file", "peer-cert-file"),
    ("key-file", "peer-key-file"),
    ("client-cert-file", "peer-client-cert-file"),
    ("client-key-file", "peer-client-key-file"),
    ("client-cert-auth", "peer-client-cert-auth"),
    ("trusted-ca-file", "peer-trusted-ca-file"),
    ("auto-tls", "peer-auto-tls"),
    ("allowed-cn", "peer-cert-allowed-cn"),
    ("allowed-hostname", "peer-cert-allowed-hostname"),
    ("skip-client-san-verification", "peer-skip-client-san-verification"),
];

const SOCKET_BLOCK: [(&str, &str); 2] =
    [("reuse-port", "socket-reuse-port"), ("reuse-address", "socket-reuse-address")];

/// The blocks of the file.
const BLOCKS: [(&str, &[(&str, &str)]); 3] = [
    ("client-transport-security", &CLIENT_BLOCK),
    ("peer-transport-security", &PEER_BLOCK),
    ("socket-options", &SOCKET_BLOCK),
];

/// Keys of etcd 3.0 to 3.6 that have no flag here. etcd 3.7 ignores them.
const OBSOLETE: &[&str] = &[
    "proxy",
    "proxy-failure-wait",
    "proxy-refresh-interval",
    "proxy-dial-timeout",
    "proxy-write-timeout",
    "proxy-read-timeout",
    "enable-v2",
    "rpc-max-size",
    "debug",
    "log-output",
    "log-package-levels",
    "next-cluster-version-compatible",
    "experimental-backend-bbolt-freelist-type",
    "experimental-enable-v2v3",
    "experimental-snapshot-catch-up-entries",
    "client-transport-security.ca-file",
    "peer-transport-security.ca-file",
];

/// Settings of a file, and its keys that are refused or have no effect.
#[derive(Debug, Default)]
pub struct Contents {
    pub entries: Vec<Entry>,
    pub findings: Findings,
}

/// Parses the text of a file. Keys without a value count as not given. etcd reads the file with Go's
/// `encoding/json`, so keys match in any letter case.
pub fn read(path: &str, text: &str) -> Result<Contents, FileError> {
    let root = parse(text).map_err(|error| FileError::Yaml {
        path: path.to_owned(),
        reason: findings::syntax_error(text, error),
    })?;
    let mut contents = Contents::default();
    for (key, node) in root {
        let name = key.to_ascii_lowercase();
        if let Some((_, keys)) = BLOCKS.iter().find(|(block, _)| *block == name) {
            contents.read_block(path, &key, keys, node);
        } else {
            let flag =
                flags::find(&name).filter(|flag| !["config-file", "version"].contains(&flag.name));
            contents.add(path, flag, key, node);
        }
    }
    Ok(contents)
}

impl Contents {
    fn read_block(&mut self, path: &str, block: &str, keys: &[(&str, &str)], node: Located) {
        let line = node.line;
        match node.value {
            Node::Null => {}
            Node::Map(map) => {
                for (key, node) in map {
                    let known = keys.iter().find(|(name, _)| name.eq_ignore_ascii_case(&key));
                    let flag = known.and_then(|(_, flag)| flags::find(flag));
                    self.add(path, flag, format!("{block}.{key}"), node);
                }
            }
            Node::Scalar(_) | Node::List(_) => {
                let (path, key) = (path.to_owned(), block.to_owned());
                self.findings.refuse("", FileError::Shape { path, key, line, expected: "a map" });
            }
        }
    }

    fn add(&mut self, path: &str, flag: Option<&'static Flag>, key: String, node: Located) {
        let line = node.line;
        let read = match flag {
            Some(flag) => entry(path, flag, key, line, node.value),
            None if OBSOLETE.contains(&key.to_ascii_lowercase().as_str()) => {
                self.findings.ignore(format!("{key} ({path}, line {line})"));
                return;
            }
            None => Err(FileError::Unknown { path: path.to_owned(), key, line }),
        };
        self.entries.extend(self.findings.check("", read).flatten());
    }
}

fn entry(
    path: &str,
    flag: &'static Flag,
    key: String,
    line: u64,
    node: Node,
) -> Result<Option<Entry>, FileError> {
    let text = match node {
        Node::Null => return Ok(None),
        Node::Scalar(text) => text,
        Node::List(items) => items.join(","),
        Node::Map(_) => {
            let expected = "a value or a list";
            return Err(FileError::Shape { path: path.to_owned(), key, line, expected });
        }
    };
    // An empty string means the default.
    Ok((!text.is_empty()).then_some(Entry { flag, key, text, line }))
}

/// A YAML value with scalars as text; settings parse them by their types.
#[derive(Debug)]
enum Node {
    Null,
    Scalar(String),
    List(Vec<String>),
    Map(BTreeMap<String, Located>),
}

/// A value with the line that defines it.
#[derive(Debug)]
struct Located {
    value: Node,
    line: u64,
}

fn parse(text: &str) -> Result<BTreeMap<String, Located>, YamlError> {
    let root = findings::parse_yaml_tree(text)?;
    match Node::from_yaml(&root, text)? {
        Node::Null => Ok(BTreeMap::new()),
        Node::Map(map) => Ok(map),
        Node::Scalar(_) | Node::List(_) => Err(YamlError::at(&root, "expected mapping start")),
    }
}

impl Node {
    fn from_yaml(node: &YamlNode, document: &str) -> Result<Self, YamlError> {
        Ok(match &node.value {
            Yaml::Null => Self::Null,
            Yaml::Bool(value) => Self::Scalar(value.to_string()),
            Yaml::Signed(value) => Self::Scalar(value.to_string()),
            Yaml::Unsigned(value) => Self::Scalar(value.to_string()),
            Yaml::Float(value) if value.is_finite() => Self::Scalar(value.to_string()),
            Yaml::Float(_) => return Err(YamlError::at(node, "the number is not finite")),
            Yaml::Text(text) => Self::Scalar(text.clone()),
            Yaml::List(items) => {
                let mut list = Vec::new();
                for item in items {
                    let Self::Scalar(text) = Self::from_yaml(item, document)? else {
                        return Err(YamlError::at(item, "a list holds plain values"));
                    };
                    list.push(text);
                }
                Self::List(list)
            }
            Yaml::Map(entries) => {
                let mut map = BTreeMap::new();
                for (key, child) in entries {
                    let key = findings::yaml_text(key, document)?;
                    let value = Self::from_yaml(child, document)?;
                    map.insert(key.to_owned(), Located { value, line: child.defined.line() });
                }
                Self::Map(map)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(text: &str) -> Vec<(&'static str, String, u64)> {
        let entries = read("x", text).expect("valid").entries;
        entries.into_iter().map(|entry| (entry.flag.name, entry.text, entry.line)).collect()
    }

    #[test]
    fn keys_blocks_and_lists_are_read_with_their_lines() {
        let mut read = pairs(
            "name: 'a'\n\
             data-dir:\n\
             heartbeat-interval: 100\n\
             force-new-cluster: false\n\
             log-outputs: [stderr, 'x.log']\n\
             cipher-suites: [\n  TLS_A,\n  TLS_B\n]\n\
             corrupt-check-time: 600000000000\n\
             peer-transport-security:\n  cert-file: p.crt\n  allowed-cn: [a, b]\n",
        );
        read.sort_by_key(|(_, _, line)| *line);
        let expected = [
            ("name", "a", 1),
            ("heartbeat-interval", "100", 3),
            ("force-new-cluster", "false", 4),
            ("log-outputs", "stderr,x.log", 5),
            ("cipher-suites", "TLS_A,TLS_B", 6),
            ("corrupt-check-time", "600000000000", 10),
            ("peer-cert-file", "p.crt", 12),
            ("peer-cert-allowed-cn", "a,b", 13),
        ];
        assert_eq!(read, expected.map(|(name, text, line)| (name, text.to_owned(), line)));
        assert!(pairs("").is_empty() && pairs("# nothing\n").is_empty());
    }

    #[test]
    fn a_removed_key_gets_a_warning() {
        let text = "debug: false\nLog-Output: default\nlog-package-levels:\n\
                    client-transport-security:\n  ca-file: a\n\
                    peer-transport-security:\n  ca-file:\n";
        let contents = read("x", text).expect("valid");
        assert!(contents.entries.is_empty());
        let warning = contents.findings.finish().expect("accepted").warning().expect("a warning");
        for key in [
            "debug (x, line 1)",
            "Log-Output (x, line 2)",
            "log-package-levels",
            "client-transport-security.ca-file (x, line 5)",
            "peer-transport-security.ca-file",
        ] {
            assert!(warning.contains(key), "{key} in {warning}");
        }
    }

    #[test]
    fn what_is_wrong_has_a_line() {
        for (text, told) in [
            ("name: a\nnomen: b\n", "unknown key \"nomen\" (x, line 2)"),
            (
                "\nclient-transport-security:\n  cert: b\n",
                "unknown key \"client-transport-security.cert\" (x, line 3)",
            ),
            ("name:\n  deep: 1\n", "(x, line 2): a value or a list is expected"),
            ("peer-transport-security: 1\n", "(x, line 1): a map is expected"),
            ("nomen: a\nsocket-options: {reuse: b}\nName: c", "2 settings are refused"),
            ("name: [", "not a YAML map"),
        ] {
            let error = match read("x", text) {
                Ok(contents) => contents.findings.finish().expect_err("refused").to_string(),
                Err(error) => error.to_string(),
            };
            assert!(error.contains(told), "{error}");
        }
    }
}
