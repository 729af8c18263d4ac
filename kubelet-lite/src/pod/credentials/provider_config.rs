//! Upstream's `CredentialProviderConfig`. As there, a field that is unknown is an error.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use base::error::chain;
use base::order::Order;
use findings::{Findings, LetterCase};
use objects::view::nullable;
use serde::{Deserialize, Deserializer, de};

const KIND: &str = "CredentialProviderConfig";
const VERSIONS: [&str; 3] = ["v1", "v1beta1", "v1alpha1"];

/// The checked providers of a file, or of all files in a directory.
#[derive(Clone)]
pub struct ProviderConfig(pub(super) Vec<Provider>);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Document {
    api_version: String,
    kind: String,
    providers: Vec<Provider>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Provider {
    /// The name of its program too.
    pub name: String,
    pub match_images: Vec<String>,
    #[serde(deserialize_with = "duration")]
    pub default_cache_duration: Duration,
    pub api_version: String,
    #[serde(default, deserialize_with = "nullable")]
    pub args: Vec<String>,
    #[serde(default, deserialize_with = "nullable")]
    pub env: Vec<Variable>,
    pub token_attributes: Option<TokenAttributes>,
}

#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Variable {
    pub name: String,
    #[serde(default, deserialize_with = "nullable")]
    pub value: String,
}

/// A provider that gets a token of the pod's service account.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct TokenAttributes {
    pub service_account_token_audience: String,
    pub require_service_account: bool,
    #[serde(default)]
    pub cache_type: CacheType,
    #[serde(default, deserialize_with = "nullable")]
    pub required_service_account_annotation_keys: Vec<String>,
    #[serde(default, deserialize_with = "nullable")]
    pub optional_service_account_annotation_keys: Vec<String>,
}

/// The lifetime to which credentials from a token are bound.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub(super) enum CacheType {
    #[default]
    Token,
    ServiceAccount,
}

impl ProviderConfig {
    pub fn read(path: &Path) -> Result<Self, String> {
        let mut providers: Vec<Provider> = vec![];
        for file in files(path)? {
            let text = base::textfile::read(&file).map_err(|error| chain(&error))?;
            for provider in parse(&text).map_err(|fault| format!("{}: {fault}", file.display()))? {
                if providers.iter().any(|other| other.name == provider.name) {
                    return Err(format!("{}: {:?} is there twice", file.display(), provider.name));
                }
                providers.push(provider);
            }
        }
        match providers.is_empty() {
            true => Err(format!("{} has no provider", path.display())),
            false => Ok(Self(providers)),
        }
    }
}

impl fmt::Debug for ProviderConfig {
    /// Variables may hold keys.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|provider| &provider.name)).finish()
    }
}

fn files(path: &Path) -> Result<Vec<PathBuf>, String> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let unreadable = |error: std::io::Error| format!("cannot list {}: {error}", path.display());
    let names = base::file::list(path).map_err(unreadable)?;
    let mut files: Vec<PathBuf> = names.iter().map(|name| path.join(name)).collect();
    files.retain(|file| {
        matches!(file.extension().and_then(|ending| ending.to_str()), Some("json" | "yaml" | "yml"))
    });
    files.order();
    Ok(files)
}

fn parse(text: &str) -> Result<Vec<Provider>, String> {
    let (decoded, duplicate) = objects::decode::decode_first(text.as_bytes())
        .map_err(|error| findings::syntax_error(text, error))?;
    if let Some(duplicate) = duplicate {
        return Err(duplicate.to_string());
    }
    let mut findings = Findings::default();
    let document = findings.typed::<Document>(&decoded.object, LetterCase::Exact);
    if document.as_ref().is_some_and(|document| {
        document.kind != KIND || !is_version_of("kubelet.config.k8s.io/", &document.api_version)
    }) {
        return Err(format!("it must be a {KIND} of kubelet.config.k8s.io/v1"));
    }
    let providers = document.map(|document| document.providers).unwrap_or_default();
    // Providers with faults are left out, and the others would have wrong numbers.
    if !findings.has_refusals() {
        for (number, provider) in providers.iter().enumerate() {
            if let Some(fault) = provider.fault() {
                findings.refuse("", format!("providers[{number}].{fault}"));
            }
        }
    }
    findings.finish().map(|_| providers).map_err(|refusals| refusals.to_string())
}

impl Provider {
    fn fault(&self) -> Option<&'static str> {
        let token = self.token_attributes.as_ref();
        let needs_annotations_of_nobody = |token: &TokenAttributes| {
            !token.require_service_account
                && !token.required_service_account_annotation_keys.is_empty()
        };
        Some(if matches!(self.name.as_str(), "" | "." | "..") || self.name.contains('/') {
            "name must be that of a file in --image-credential-provider-bin-dir"
        } else if self.match_images.is_empty() {
            "matchImages needs at least one pattern"
        } else if !is_version_of("credentialprovider.kubelet.k8s.io/", &self.api_version) {
            "apiVersion must be credentialprovider.kubelet.k8s.io/v1"
        } else if token.is_some_and(|token| token.service_account_token_audience.is_empty()) {
            "tokenAttributes.serviceAccountTokenAudience must not be empty"
        } else if token.is_some_and(needs_annotations_of_nobody) {
            "tokenAttributes.requireServiceAccount must be true if annotations are required"
        } else {
            return None;
        })
    }
}

fn is_version_of(group: &str, api_version: &str) -> bool {
    api_version.strip_prefix(group).is_some_and(|version| VERSIONS.contains(&version))
}

fn duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    base::duration::parse(&String::deserialize(deserializer)?).map_err(de::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "apiVersion: kubelet.config.k8s.io/v1
kind: CredentialProviderConfig
providers:
  - name: ecr
    matchImages: ['*.dkr.ecr.*.amazonaws.com']
    defaultCacheDuration: 12h
    apiVersion: credentialprovider.kubelet.k8s.io/v1
    env:
";

    #[test]
    fn faults_name_their_field() {
        assert_eq!(parse(FILE).unwrap()[0].default_cache_duration.as_secs(), 12 * 3600);
        for (old, new, expected) in [
            ("name: ecr", "name: ../sh", "providers[0].name must be"),
            ("env:", "envs:", "unknown field `envs`"),
            ("12h", "soon", "providers[0].defaultCacheDuration: "),
            ("kubelet.k8s.io/v1", "kubelet.k8s.io/v2", "providers[0].apiVersion must be"),
            ("kind: Cred", "kind: Other", "must be a CredentialProviderConfig"),
            ("env:", "tokenAttributes: {}", "missing field `serviceAccountTokenAudience`"),
        ] {
            let fault = parse(&FILE.replace(old, new)).err().unwrap_or_default();
            assert!(fault.contains(expected), "{new}: {fault}");
        }
    }

    #[test]
    fn a_directory_has_the_providers_of_its_files() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text);
        let read = || ProviderConfig::read(directory.path()).map(|config| format!("{config:?}"));
        write("README", "no YAML").unwrap();
        assert!(read().unwrap_err().ends_with("has no provider"));
        write("b.yaml", FILE).unwrap();
        write("a.yml", &FILE.replace("name: ecr", "name: gcr")).unwrap();
        assert_eq!(read().unwrap(), r#"["gcr", "ecr"]"#);
        write("c.yaml", FILE).unwrap();
        assert!(read().unwrap_err().ends_with("c.yaml: \"ecr\" is there twice"));
    }
}
