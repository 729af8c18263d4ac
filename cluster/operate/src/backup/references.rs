//! The fields by which one file of configuration names another.

use std::path::Path;

use base::order::Order;
use container_runtime::image::ContainerdConfig;
use serde_json::Value;
use settings::{Key, key};

const KUBECONFIG: &[&str] =
    &["certificate-authority", "client-certificate", "client-key", "tokenFile"];
/// containerd's list of directories with a `hosts.toml` for each registry.
const HOSTS_PATH: &str = "config_path";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    Admission,
    Authorization,
    Kubeconfig,
    Scheduler,
    Registries,
    /// containerd's `hosts.toml`.
    Hosts,
    /// containerd's `config.toml`, or k3s's template of it.
    Containerd,
}

impl Dialect {
    /// `None` for a setting whose files name no others.
    pub fn of_setting(key: Key) -> Option<Self> {
        let dialects = [
            (key!("admission-control-config-file"), Self::Admission),
            (key!("authorization-config"), Self::Authorization),
            (key!("audit-webhook-config-file"), Self::Kubeconfig),
            (key!("authentication-token-webhook-config-file"), Self::Kubeconfig),
            (key!("authorization-webhook-config-file"), Self::Kubeconfig),
            (key!("scheduler-config"), Self::Scheduler),
            (key!("private-registry"), Self::Registries),
            (key!("registry-hosts-dir"), Self::Hosts),
            (key!("containerd-registries"), Self::Containerd),
        ];
        dialects.into_iter().find_map(|(own, dialect)| (own == key).then_some(dialect))
    }

    /// That of the file which a field names.
    pub fn of_field(name: &str) -> Option<Self> {
        match name {
            "path" => Some(Self::Admission),
            "kubeConfigFile" => Some(Self::Kubeconfig),
            HOSTS_PATH => Some(Self::Hosts),
            _ => None,
        }
    }

    fn fields(self) -> &'static [&'static str] {
        match self {
            Self::Admission => &["path", "kubeConfigFile"],
            Self::Authorization => &["kubeConfigFile"],
            Self::Kubeconfig => KUBECONFIG,
            Self::Scheduler => &["caFile", "certFile", "keyFile"],
            Self::Registries | Self::Containerd => &["ca_file", "cert_file", "key_file"],
            Self::Hosts => &["ca", "client"],
        }
    }

    /// Without the parser's error, which may quote a password.
    fn parse(self, text: &str) -> Option<Value> {
        match self {
            Self::Hosts => toml::from_str(text).ok(),
            _ => findings::parse_yaml(text).ok(),
        }
    }

    /// The text in which each path is the one that `place` returns for its field and its value.
    pub fn rewrite(self, text: &str, place: &mut Place<'_>) -> anyhow::Result<String> {
        if self == Self::Containerd {
            let literal = ContainerdConfig::literal_text(text);
            let lines =
                text.split_inclusive('\n').zip(literal.lines().chain(std::iter::repeat("")));
            return lines.map(|(line, literal)| rewrite_line(line, literal, place)).collect();
        }
        let Some(mut document) = self.parse(text) else { anyhow::bail!("its syntax is wrong") };
        let (mut moves, mut edited) = (Vec::<(String, String)>::new(), text.to_owned());
        for (field, path) in self.paths("", &mut document) {
            let known = moves.iter().find(|(old, _)| old == path).map(|(_, new)| new.clone());
            let new = known.map_or_else(|| place(field, Path::new(path)), Ok)?;
            moves.push((std::mem::replace(path, new.clone()), new));
        }
        // A path may begin with another.
        moves.order_by_key(|(old, _)| std::cmp::Reverse(old.len()));
        for (old, new) in moves {
            edited = replace_quoted(&edited, &old, &new);
            let new = Value::from(new).to_string();
            edited = edited.replace(&format!(": {old}"), &format!(": {new}"));
        }
        // The edit keeps comments and order, and the parser tells whether it has hit only the paths.
        if self.parse(&edited).as_ref() == Some(&document) {
            return Ok(edited);
        }
        anyhow::ensure!(self != Self::Hosts, "write its paths without escapes");
        Ok(format!("{document:#}\n"))
    }

    fn paths<'a>(self, field: &'a str, value: &'a mut Value) -> Vec<(&'a str, &'a mut String)> {
        match value {
            Value::String(path) if self.fields().contains(&field) && !path.is_empty() => {
                vec![(field, path)]
            }
            Value::Array(items) => {
                items.iter_mut().flat_map(|item| self.paths(field, item)).collect()
            }
            Value::Object(fields) => {
                fields.iter_mut().flat_map(|(name, item)| self.paths(name, item)).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// Rewrites a line of containerd's configuration. `literal` is the part of it that pulls read.
fn rewrite_line(line: &str, literal: &str, place: &mut Place<'_>) -> anyhow::Result<String> {
    let mut edited = line.to_owned();
    let Ok(mut setting) = toml::from_str::<Value>(literal) else { return Ok(edited) };
    if let Some(list) = setting[HOSTS_PATH].as_str() {
        let mut directories = Vec::new();
        for name in list.split(':') {
            let path = Path::new(name);
            let is_used = ContainerdConfig::reads_hosts_in(path);
            directories.push(if is_used { place(HOSTS_PATH, path)? } else { name.to_owned() });
        }
        edited = replace_quoted(&edited, list, &directories.join(":"));
    }
    for (field, path) in Dialect::Containerd.paths("", &mut setting) {
        let new = place(field, Path::new(path.as_str()))?;
        edited = replace_quoted(&edited, path, &new);
    }
    Ok(edited)
}

fn replace_quoted(text: &str, old: &str, new: &str) -> String {
    let new = Value::from(new).to_string();
    text.replace(&format!("\"{old}\""), &new).replace(&format!("'{old}'"), &new)
}

type Place<'a> = dyn FnMut(&str, &Path) -> anyhow::Result<String> + 'a;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paths_change() -> anyhow::Result<()> {
        for (dialect, text, expected) in [
            (
                Dialect::Registries,
                "# ours\nca_file: a\nkey_file: a.key",
                "# ours\nca_file: \"/a\"\nkey_file: \"/a.key\"",
            ),
            (
                Dialect::Containerd,
                "{{ template \"base\" . }}\n  ca_file = 'a'\n# ca_file = 'b'\nkey_file = '{{ .A }}'",
                "{{ template \"base\" . }}\n  ca_file = \"/a\"\n# ca_file = 'b'\nkey_file = '{{ .A }}'",
            ),
            (Dialect::Containerd, "config_path = '.:gone'", r#"config_path = "/.:gone""#),
            (
                Dialect::Containerd,
                "{{ if .A }}\nca_file = 'a'\n{{ end }}\nca_file = 'b' {{/* c */}}\n{{/* d */}}",
                "{{ if .A }}\nca_file = 'a'\n{{ end }}\nca_file = \"/b\" {{/* c */}}\n{{/* d */}}",
            ),
            (Dialect::Hosts, "client = [['a', \"b\"]]", r#"client = [["/a", "/b"]]"#),
            (
                Dialect::Admission,
                "{name: a, path: a}",
                "{\n  \"name\": \"a\",\n  \"path\": \"/a\"\n}\n",
            ),
        ] {
            assert_eq!(
                dialect.rewrite(text, &mut |_, path| Ok(format!("/{}", path.display())))?,
                expected
            );
        }
        Ok(())
    }
}
