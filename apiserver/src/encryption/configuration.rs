//! The file of `--encryption-provider-config`.

use apiserver_core::encryption::{Cipher, MARK};
use apiserver_external::config_file::file::{CONFIGURATION, document, each, require, typed};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use objects::fields::{items, text};
use serde::Deserialize;
use serde_json::Value;

use super::keys::{Keys, Provider};
use super::kms::Kms;

const KIND: &str = "EncryptionConfiguration";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    resources: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    resources: Vec<String>,
    /// Read by hand: serde's errors would quote a misplaced key.
    providers: Vec<Value>,
}

/// A configuration that encrypts Secrets with a new key. Secretbox's nonces are long enough for a key
/// that is never replaced.
pub fn generate_configuration() -> String {
    let (name, secret) = (rand::random::<u32>(), STANDARD.encode(rand::random::<[u8; 32]>()));
    format!(
        "apiVersion: {CONFIGURATION}/v1
kind: {KIND}
resources:
- resources: [secrets]
  providers:
  - secretbox:
      keys:
      - {{name: key-{name:08x}, secret: \"{secret}\"}}
  - identity: {{}}
"
    )
}

pub fn parse(yaml: &str) -> Result<Keys, String> {
    let File { resources } = typed(document(yaml, CONFIGURATION, KIND)?)?;
    require(!resources.is_empty(), "resources: at least one entry is needed")?;
    let rows = resources::resource::builtin();
    let entries = each("resources", resources, |entry| {
        require(!entry.resources.is_empty(), "resources: at least one is needed")?;
        require(!entry.providers.is_empty(), "providers: at least one is needed")?;
        let mut prefixes = Vec::new();
        for name in &entry.resources {
            let (plural, group) = name.split_once('.').unwrap_or((name, ""));
            let named = rows
                .iter()
                .filter(|row| row.group == group && (plural == "*" || row.plural == plural));
            let named = named.filter(|row| !row.storage_prefix.is_empty());
            let mut found: Vec<String> =
                named.map(|row| format!("{}/", row.storage_prefix)).collect();
            found.extend(custom_prefix(plural, group));
            require(
                !found.is_empty() && name != "*" && *name == name.to_lowercase(),
                &format!(
                    "resources: {name:?} is no name such as secrets, jobs.batch, *.apps, *. or *.*"
                ),
            )?;
            prefixes.extend(found);
        }
        let providers = each("providers", entry.providers, |entry| providers(&entry))?;
        Ok((prefixes, providers.into_iter().flatten().collect()))
    })?;
    Ok(Keys { entries, text: yaml.to_owned() })
}

/// The keys of custom resources that a name stands for.
fn custom_prefix(plural: &str, group: &str) -> Option<String> {
    match (plural, group) {
        ("*", "*") => Some("/registry/".to_owned()),
        _ if !group.contains('.') || group.contains('*') => None,
        ("*", _) => Some(format!("/registry/{group}/")),
        _ => Some(format!("/registry/{group}/{plural}/")),
    }
}

/// A provider for each key of an entry.
fn providers(entry: &Value) -> Result<Vec<Provider>, String> {
    let fields = entry.as_object().filter(|fields| fields.len() == 1);
    let kind = fields.and_then(|fields| fields.keys().next()).map_or("", String::as_str);
    let cipher = match kind {
        "identity" => return Ok(vec![Provider::Identity]),
        "aescbc" => Cipher::AesCbc,
        "aesgcm" => Cipher::AesGcm,
        "secretbox" => Cipher::Secretbox,
        "kms" => return Ok(vec![Provider::Kms(Box::new(Kms::parse(&entry[kind])?))]),
        _ => {
            return Err(
                "*: exactly one of identity, kms, secretbox, aesgcm and aescbc is expected"
                    .to_owned(),
            );
        }
    };
    let keys = items(&entry[kind], "keys");
    require(!keys.is_empty(), &format!("{kind}.keys: at least one is needed"))?;
    each(&format!("{kind}.keys"), keys.iter().collect(), |key| {
        let (name, key) =
            (text(key, "name"), STANDARD.decode(text(key, "secret").trim()).unwrap_or_default());
        require(!name.is_empty(), "name: a text is needed")?;
        require(
            cipher.seal(&key, b"", b"{}").is_some(),
            "secret: 32 bytes in base64 are expected, as from `head -c 32 /dev/urandom | base64`",
        )?;
        Ok(Provider::Key { prefix: format!("{MARK}{kind}:v1:{name}:"), cipher, key })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_select_keys_and_errors_name_the_field() {
        let with = |old, new| parse(&generate_configuration().replace(old, new));
        for (names, key, is_selected) in [
            ("secrets", "secrets/a/b", true),
            ("secrets", "configmaps/a/b", false),
            ("'*.'", "services/specs/a/b", true),
            ("'*.'", "deployments/a/b", false),
            ("'*.apps'", "deployments/a/b", true),
            ("cats.example.com", "example.com/cats/a", true),
            ("cats.example.com", "example.com/dogs/a", false),
            ("'*.*'", "example.com/dogs/a", true),
        ] {
            let keys = with("secrets", names).unwrap();
            let provider = keys.providers(format!("/registry/{key}").as_bytes()).next().is_some();
            assert_eq!(provider, is_selected, "{names}: {key}");
        }
        for (old, new, part) in [
            ("secrets", "secret", "resources[0].resources"),
            ("secretbox", "kms", "providers[0].kms"),
            ("secret: \"", "secret: \"AAAA", "secretbox.keys[0].secret"),
            ("providers", "provider", "resources[0].provider"),
            (KIND, "Policy", KIND),
        ] {
            let error = with(old, new).err().expect(new);
            assert!(error.contains(part), "{error}");
        }
    }
}
