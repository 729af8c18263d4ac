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
        } else if name == "discovery-config" {
            // etcd knows this key. Without it, each member would start a cluster of its own.
            if !node.value.is_empty() {
                let field = format!("{key} ({path}, line {})", node.line);
                contents.findings.refuse(field, flags::NO_DISCOVERY);
            }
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
        // etcd skips a key that it does not know, so files in use have misplaced ones, and those of older releases.
        let Some(flag) = flag else {
            return self.findings.ignore(format!("the unknown key {key} ({path}, line {line})"));
        };
        let read = entry(path, flag, key, line, node.value);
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
    fn is_empty(&self) -> bool {
        match self {
            Self::Null => true,
            Self::Scalar(text) => text.is_empty(),
            Self::List(items) => items.is_empty(),
            Self::Map(map) => map.values().all(|child| child.value.is_empty()),
        }
    }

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
    fn an_unknown_key_gets_a_warning() {
        let text = "debug: false\nLog-Output: default\nlog-package-levels:\n\
                    client-transport-security:\n  ca-file: a\n\
                    peer-transport-security:\n  peer-client-cert-auth: true\nnomen: {a: b}\n";
        let contents = read("x", text).expect("valid");
        assert!(contents.entries.is_empty());
        let warning = contents.findings.finish().expect("accepted").warning().expect("a warning");
        for key in [
            "debug (x, line 1)",
            "Log-Output (x, line 2)",
            "log-package-levels",
            "client-transport-security.ca-file (x, line 5)",
            "unknown key peer-transport-security.peer-client-cert-auth",
            "nomen",
        ] {
            assert!(warning.contains(key), "{key} in {warning}");
        }
    }

    #[test]
    fn what_is_wrong_has_a_line() {
        for (text, told) in [
            ("name:\n  deep: 1\n", "(x, line 2): a value or a list is expected"),
            ("peer-transport-security: 1\n", "(x, line 1): a map is expected"),
            ("data-dir: {a: b}\nsocket-options: 1\nName: c", "2 settings are refused"),
            ("discovery-config: {discovery-token: a}", "(x, line 1): discovery is not supported"),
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
