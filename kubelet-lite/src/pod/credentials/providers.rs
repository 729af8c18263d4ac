//! The kubelet's credential providers: programs that get an image on their standard input, and answer
//! with credentials and the time for which those may be kept.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use kube::Client;
use rustix::fs::Access;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::keyring::{self, Account, Keyring, PullCredentials, ServiceAccount, Source};
use super::program;
use super::provider_config::{CacheType, Provider, ProviderConfig, TokenAttributes};
use crate::pod::types::Pod;
use crate::rest;
use crate::runtime::Reference;
use crate::volume::issued::{account_path, request_token};

/// Answers that one provider keeps. Pods choose the images, and so the keys.
const MAX_CACHED: usize = 1024;

type Accounts = BTreeMap<String, Account>;
type Annotations = BTreeMap<String, String>;

/// Clones share what is cached. The default has no provider.
#[derive(Clone, Default)]
pub struct Providers(Vec<Arc<Plugin>>);

struct Plugin {
    config: Provider,
    program: PathBuf,
    /// Held during a call, so that replicas wait for one answer.
    cache: Mutex<Vec<Cached>>,
}

struct Cached {
    /// An image's name, a registry, or nothing for all images.
    key: String,
    identity: Option<Identity>,
    accounts: Accounts,
    expires: Instant,
}

/// The service account that a provider is told of.
#[derive(Clone, PartialEq)]
struct Identity {
    account: ServiceAccount,
    annotations: Annotations,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Response {
    api_version: String,
    kind: String,
    cache_key_type: String,
    cache_duration: Option<String>,
    auth: Option<Accounts>,
}

impl Providers {
    /// The providers whose programs are in `directory`.
    pub fn new(config: &ProviderConfig, directory: &Path) -> Self {
        let plugin = |config: &Provider| {
            let program = directory.join(&config.name);
            Arc::new(Plugin { config: config.clone(), program, cache: Mutex::default() })
        };
        Self(config.0.iter().map(plugin).collect())
    }

    /// Fails if one of the programs cannot be run.
    pub fn check(&self) -> Result<(), String> {
        self.0.iter().try_for_each(|plugin| {
            rustix::fs::access(plugin.program.as_path(), Access::EXEC_OK)
                .map_err(|error| format!("{} cannot be run: {error}", plugin.program.display()))
        })
    }

    pub(super) async fn find(
        &self,
        image: &Reference,
        pod: Option<(&Client, &Pod)>,
        faults: &mut Vec<String>,
    ) -> Vec<PullCredentials> {
        let mut keyring = Keyring::new(image);
        for plugin in &self.0 {
            if !plugin.is_for(image) {
                continue;
            }
            let name = format!("credential provider {}", plugin.config.name);
            let problems = match plugin.provide(image, pod).await {
                Ok((accounts, None)) => keyring.add(&Source::Node(name.clone()), accounts),
                Ok((accounts, Some(account))) => {
                    keyring.add(&Source::ServiceAccount(account), accounts)
                }
                Err(fault) => vec![fault],
            };
            for problem in problems {
                faults.push(format!("{name}: {problem}"));
            }
        }
        keyring.sorted()
    }
}

impl fmt::Debug for Providers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|plugin| &plugin.program)).finish()
    }
}

impl Plugin {
    fn is_for(&self, image: &Reference) -> bool {
        let mut patterns = self.config.match_images.iter();
        patterns.any(|pattern| keyring::covers(&keyring::entry_of(pattern), image))
    }

    /// The accounts, and the service account whose token got them.
    async fn provide(
        &self,
        image: &Reference,
        pod: Option<(&Client, &Pod)>,
    ) -> Result<(Accounts, Option<ServiceAccount>), String> {
        let attributes = self.config.token_attributes.as_ref();
        let identity = match attributes {
            Some(attributes) => identify(attributes, pod).await?,
            None => None,
        };
        let account = identity.as_ref().map(|identity| identity.account.clone());
        let mut cache = self.cache.lock().await;
        if let Some(accounts) = cached(&mut cache, image, identity.as_ref()) {
            return Ok((accounts, account));
        }
        let mut request = json!({
            "apiVersion": self.config.api_version,
            "kind": "CredentialProviderRequest",
            "image": image.name(),
        });
        let mut may_keep = cache.len() < MAX_CACHED;
        if let (Some(attributes), Some(identity), Some((client, pod))) =
            (attributes, &identity, pod)
        {
            let audience = &attributes.service_account_token_audience;
            let token = request_token(client, pod, audience, None).await?.status.token;
            request["serviceAccountToken"] = token.into();
            request["serviceAccountAnnotations"] = json!(identity.annotations);
            // Each call has a new token.
            may_keep &= attributes.cache_type == CacheType::ServiceAccount;
        }
        let response = self.call(request.to_string()).await?;
        let (key, lifetime) = self.caching(&response, image)?;
        let accounts = response.auth.unwrap_or_default();
        if may_keep {
            let expires = base::time::deadline(Instant::now(), lifetime);
            cache.push(Cached { key, identity, accounts: accounts.clone(), expires });
        }
        Ok((accounts, account))
    }

    async fn call(&self, request: String) -> Result<Response, String> {
        let mut command = Command::new(&self.program);
        command.args(&self.config.args);
        for variable in &self.config.env {
            command.env(&variable.name, &variable.value);
        }
        let output = program::run(command, (request + "\n").as_bytes()).await?;
        if !output.status.success() {
            return Err(program::failure(&self.config.name, &output));
        }
        let response: Response = serde_json::from_slice(&output.stdout)
            .map_err(|error| keyring::malformed("its answer", &error))?;
        let (kind, version) = ("CredentialProviderResponse", &self.config.api_version);
        match response.kind == kind && response.api_version == *version {
            true => Ok(response),
            false => Err(format!("its response is not a {kind} of {version}")),
        }
    }

    /// The key and the time for which an answer is kept.
    fn caching(
        &self,
        response: &Response,
        image: &Reference,
    ) -> Result<(String, Duration), String> {
        let key = match response.cache_key_type.as_str() {
            "Image" => image.name(),
            "Registry" => image.registry().to_owned(),
            "Global" => String::new(),
            _ => return Err("its cacheKeyType is none of Image, Registry and Global".to_owned()),
        };
        let lifetime = response.cache_duration.as_deref().map(base::duration::parse).transpose();
        let lifetime = lifetime.map_err(|error| format!("its cacheDuration: {error}"))?;
        Ok((key, lifetime.unwrap_or(self.config.default_cache_duration)))
    }
}

/// Forgets what has expired, and finds the most specific answer.
fn cached(
    cache: &mut Vec<Cached>,
    image: &Reference,
    identity: Option<&Identity>,
) -> Option<Accounts> {
    let now = Instant::now();
    cache.retain(|entry| entry.expires > now);
    [image.name().as_str(), image.registry(), ""].into_iter().find_map(|key| {
        let found = cache.iter().find(|one| one.key == key && one.identity.as_ref() == identity);
        found.map(|entry| entry.accounts.clone())
    })
}

/// `None` if there is no service account and the provider does without.
async fn identify(
    attributes: &TokenAttributes,
    pod: Option<(&Client, &Pod)>,
) -> Result<Option<Identity>, String> {
    let found = match pod {
        Some((client, pod)) => account_of(client, pod).await?,
        None => None,
    };
    let Some((account, mut annotations)) = found else {
        return match attributes.require_service_account {
            true => Err("it is only for pods with a service account".to_owned()),
            false => Ok(None),
        };
    };
    let required = &attributes.required_service_account_annotation_keys;
    let optional = &attributes.optional_service_account_annotation_keys;
    if let Some(key) = required.iter().find(|key| !annotations.contains_key(*key)) {
        return Err(format!("service account {} lacks the annotation {key}", account.name));
    }
    annotations.retain(|key, _| required.contains(key) || optional.contains(key));
    Ok(Some(Identity { account, annotations }))
}

/// The pod's service account as it is now, with its annotations. Static pods have none.
pub(crate) async fn account_of(
    client: &Client,
    pod: &Pod,
) -> Result<Option<(ServiceAccount, BTreeMap<String, String>)>, String> {
    let name = pod.spec.service_account_name.clone().unwrap_or_default();
    if name.is_empty() {
        return Ok(None);
    }
    let object: Value = rest::object(client, &account_path(pod)).await?;
    let metadata = &object["metadata"];
    let uid = metadata["uid"].as_str().unwrap_or_default().to_owned();
    let annotations = Annotations::deserialize(&metadata["annotations"]).unwrap_or_default();
    Ok(Some((ServiceAccount { uid, namespace: pod.namespace().to_owned(), name }, annotations)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `sh` as the provider of `*.example`. It notes each request in the file `calls`.
    fn shell(directory: &Path, answer: &str) -> Providers {
        let provider = json!({
            "name": "sh", "matchImages": ["*.example"], "defaultCacheDuration": "1h",
            "apiVersion": "credentialprovider.kubelet.k8s.io/v1",
            "args": ["-c", "cat >>$CALLS; [ -n \"$ANSWER\" ] && echo \"$ANSWER\""],
            "env": [{"name": "CALLS", "value": directory.join("calls")},
                {"name": "ANSWER", "value": answer}],
        });
        let config = ProviderConfig(vec![serde_json::from_value(provider).unwrap()]);
        Providers::new(&config, Path::new("/bin"))
    }

    fn answer(key_type: &str, duration: Option<&str>) -> String {
        let answer = json!({
            "apiVersion": "credentialprovider.kubelet.k8s.io/v1",
            "kind": "CredentialProviderResponse",
            "cacheKeyType": key_type, "cacheDuration": duration,
            "auth": {"*.example": {"username": "u", "password": "p"}},
        });
        answer.to_string()
    }

    #[tokio::test]
    async fn answers_are_kept_as_the_provider_says() {
        for (key_type, duration, expected) in [
            ("Global", None, 1),
            ("Registry", None, 2),
            ("Image", None, 3),
            ("Global", Some("0s"), 4),
        ] {
            let directory = tempfile::tempdir().unwrap();
            let (providers, mut faults) =
                (shell(directory.path(), &answer(key_type, duration)), vec![]);
            for image in ["a.example/a:1", "a.example/a:2", "a.example/b", "b.example/a", "nginx"] {
                let found =
                    providers.find(&Reference::parse(image).unwrap(), None, &mut faults).await;
                assert_eq!(found.len(), usize::from(image != "nginx"), "{image}: {faults:?}");
            }
            let calls = std::fs::read_to_string(directory.path().join("calls")).unwrap();
            assert_eq!(calls.lines().count(), expected, "{key_type}");
            assert!(calls.contains(r#""image":"a.example/a""#), "{calls}");
        }
    }

    #[tokio::test]
    async fn a_provider_that_fails_is_named_and_not_quoted() {
        let directory = tempfile::tempdir().unwrap();
        for (answer, expected) in [
            (String::new(), "failed with exit status: 1"),
            ("\"SECRET\"".to_owned(), "its answer: malformed at line 1"),
            (answer("Pod", None), "its cacheKeyType is none of"),
            (answer("Image", None).replace("/v1", "/v1beta1"), "its response is not a"),
        ] {
            let (image, mut faults) = (Reference::parse("a.example/a").unwrap(), vec![]);
            assert!(
                shell(directory.path(), &answer).find(&image, None, &mut faults).await.is_empty()
            );
            assert!(
                faults[0].starts_with(&format!("credential provider sh: {expected}")),
                "{faults:?}"
            );
            assert!(!faults[0].contains("SECRET"));
        }
    }
}
