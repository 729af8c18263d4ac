//! The files of a volume that is made from objects: configMap, secret, downwardAPI, projected. Pure.

use std::collections::BTreeMap;

use super::atomic::{Entry, Payload};
use super::issued::Issue;
use super::spec::{
    ConfigMapSource, DEFAULT_FILE_MODE, DownwardApiSource, KeyToPath, SecretSource, Volume,
};
use crate::pod::allowance::{Allowance, Exceeded};
use crate::pod::env::{References, Values};
use crate::pod::field;
use crate::pod::qos;
use crate::pod::types::Pod;
use crate::runtime::host::user_namespace::Ids;

/// The cost of a file beside its content, and of each directory in its path.
const NAME_BYTES: usize = 1024;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("configmap {0:?} not found")]
    NoConfigMap(String),
    #[error("secret {0:?} not found")]
    NoSecret(String),
    #[error("references non-existent config key: {0}")]
    NoConfigKey(String),
    #[error("references non-existent secret key: {0}")]
    NoSecretKey(String),
    #[error("unsupported fieldPath: {0}")]
    Field(String),
    #[error("unsupported container resource: {0}")]
    Resource(String),
    #[error("container {0} not found")]
    NoContainer(String),
    #[error("volume source {0} is not supported yet")]
    Source(String),
    #[error(transparent)]
    TooLarge(#[from] Exceeded),
}

pub struct Context<'a> {
    pub pod: &'a Pod,
    references: &'a References,
    allocatable: &'a BTreeMap<String, String>,
    allowance: Allowance,
}

impl<'a> Context<'a> {
    /// For one pass over the pod's volumes.
    pub fn new(
        pod: &'a Pod,
        references: &'a References,
        allocatable: &'a BTreeMap<String, String>,
    ) -> Self {
        Self { pod, references, allocatable, allowance: Allowance::of_volume_files() }
    }

    fn add(&self, payload: &mut Payload, path: &str, entry: Entry) -> Result<(), Error> {
        self.allowance.spend(entry.content.len() + NAME_BYTES * path.split('/').count())?;
        payload.insert(path.to_owned(), entry);
        Ok(())
    }
}

/// Mode and owner of files that have none of their own.
#[derive(Clone, Copy)]
struct Defaults {
    mode: u32,
    user: Option<u32>,
}

impl Defaults {
    fn new(mode: Option<u32>, user: Option<u32>) -> Self {
        Self { mode: mode.unwrap_or(DEFAULT_FILE_MODE), user }
    }

    fn entry(self, content: Vec<u8>, mode: Option<u32>, user: Option<u32>) -> Entry {
        Entry { content, mode: mode.unwrap_or(self.mode), user: user.or(self.user) }
    }
}

/// The files of a volume; `None` if the volume is not of this kind.
pub fn payload(context: &Context<'_>, volume: &Volume) -> Result<Option<Payload>, Error> {
    let mut payload = Payload::new();
    if let Some(source) = &volume.config_map {
        let defaults = Defaults::new(source.default_mode, source.default_user);
        add_config_map(context, source, defaults, &mut payload)?;
    } else if let Some(source) = &volume.secret {
        let defaults = Defaults::new(source.default_mode, source.default_user);
        add_secret(context, source, defaults, &mut payload)?;
    } else if let Some(source) = &volume.downward_api {
        let defaults = Defaults::new(source.default_mode, source.default_user);
        add_downward_api(context, source, defaults, &mut payload)?;
    } else if let Some(projected) = &volume.projected {
        let defaults = Defaults::new(projected.default_mode, projected.default_user);
        for (index, source) in projected.sources.iter().enumerate() {
            if let Some(issue) = context.references.issued.get(&(volume.name.clone(), index)) {
                add_issue(context, issue, defaults, &mut payload)?;
            }
            if let Some(name) = source.other.keys().next() {
                return Err(Error::Source(name.clone()));
            }
            if let Some(source) = &source.config_map {
                add_config_map(context, source, defaults, &mut payload)?;
            }
            if let Some(source) = &source.secret {
                add_secret(context, source, defaults, &mut payload)?;
            }
            if let Some(source) = &source.downward_api {
                add_downward_api(context, source, defaults, &mut payload)?;
            }
        }
    } else {
        return Ok(None);
    }
    Ok(Some(payload))
}

/// As upstream, the files are for their readers alone where these are known: by the pod's user or group.
fn add_issue(
    context: &Context<'_>,
    issue: &Issue,
    defaults: Defaults,
    payload: &mut Payload,
) -> Result<(), Error> {
    let pod = context.pod;
    let user = issue.user.or(defaults.user).or_else(|| common_user(pod));
    let group = pod.spec.security_context.as_ref().and_then(|security| security.fs_group);
    let mode = (user.is_some() || group.is_some()).then_some(0o600);
    for (path, content) in &issue.files {
        context.add(payload, path, defaults.entry(content.clone().into_bytes(), mode, user))?;
    }
    Ok(())
}

/// The `runAsUser` of all containers, if they agree. One that the node lacks is refused at their start.
fn common_user(pod: &Pod) -> Option<u32> {
    let of_pod = pod.spec.security_context.as_ref().and_then(|security| security.run_as_user);
    let mut users = pod.spec.all_containers().map(|container| {
        container.security_context.as_ref().and_then(|security| security.run_as_user).or(of_pod)
    });
    let user = users.next()?.filter(|first| users.all(|user| user == Some(*first)))?;
    u32::try_from(user).ok().filter(|user| Ids::users().contains(*user))
}

fn add_config_map(
    context: &Context<'_>,
    source: &ConfigMapSource,
    defaults: Defaults,
    payload: &mut Payload,
) -> Result<(), Error> {
    let optional = source.optional == Some(true);
    match context.references.config_maps.get(&source.name) {
        Some(values) => add_values(
            context,
            values,
            &source.items,
            defaults,
            optional,
            payload,
            Error::NoConfigKey,
        ),
        None if optional => Ok(()),
        None => Err(Error::NoConfigMap(source.name.clone())),
    }
}

fn add_secret(
    context: &Context<'_>,
    source: &SecretSource,
    defaults: Defaults,
    payload: &mut Payload,
) -> Result<(), Error> {
    let optional = source.optional == Some(true);
    match context.references.secrets.get(&source.secret_name) {
        Some(values) => add_values(
            context,
            values,
            &source.items,
            defaults,
            optional,
            payload,
            Error::NoSecretKey,
        ),
        None if optional => Ok(()),
        None => Err(Error::NoSecret(source.secret_name.clone())),
    }
}

/// All keys under their names, or just the listed ones under their paths.
fn add_values(
    context: &Context<'_>,
    values: &Values,
    items: &[KeyToPath],
    defaults: Defaults,
    optional: bool,
    payload: &mut Payload,
    missing: fn(String) -> Error,
) -> Result<(), Error> {
    if items.is_empty() {
        return values.iter().try_for_each(|(key, content)| {
            context.add(payload, key, defaults.entry(content.clone(), None, None))
        });
    }
    for item in items {
        let Some(content) = values.get(&item.key) else {
            if optional {
                continue;
            }
            return Err(missing(item.key.clone()));
        };
        let entry = defaults.entry(content.clone(), item.mode, item.user);
        context.add(payload, &item.path, entry)?;
    }
    Ok(())
}

fn add_downward_api(
    context: &Context<'_>,
    source: &DownwardApiSource,
    defaults: Defaults,
    payload: &mut Payload,
) -> Result<(), Error> {
    for file in &source.items {
        let content = if let Some(wanted) = &file.field_ref {
            field::file_value(context.pod, &wanted.field_path)
                .ok_or_else(|| Error::Field(wanted.field_path.clone()))?
        } else if let Some(wanted) = &file.resource_field_ref {
            let container = context
                .pod
                .spec
                .container(&wanted.container_name)
                .ok_or_else(|| Error::NoContainer(wanted.container_name.clone()))?;
            let divisor = wanted.divisor.as_deref();
            qos::resource_field(container, &wanted.resource, divisor, context.allocatable)
                .ok_or_else(|| Error::Resource(wanted.resource.clone()))?
        } else {
            continue;
        };
        let entry = defaults.entry(content.into_bytes(), file.mode, file.user);
        context.add(payload, &file.path, entry)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;
    use serde_json::json;

    fn files(volume: serde_json::Value) -> Result<Vec<(String, String, u32)>, Error> {
        let pod: Pod = serde_json::from_value(json!({
            "metadata": {"name": "web", "labels": {"a": "b"}},
            "spec": {"containers": [{"name": "c", "resources": {"limits": {"cpu": "2"}}}]}
        }))
        .expect("a pod");
        let values = |key: &str| Values::from([(key.to_owned(), b"v".to_vec())]).into();
        let references = References {
            config_maps: HashMap::from([("cm".to_owned(), values("k"))]),
            secrets: HashMap::from([("s".to_owned(), values("p"))]),
            ..References::default()
        };
        let allocatable = BTreeMap::new();
        let context = Context::new(&pod, &references, &allocatable);
        let volume: Volume = serde_json::from_value(volume).expect("a volume");
        let payload = payload(&context, &volume)?.expect("files");
        let text = |entry: Entry| String::from_utf8(entry.content).expect("text");
        Ok(payload
            .into_iter()
            .map(|(path, entry)| (path, text(entry.clone()), entry.mode))
            .collect())
    }

    #[test]
    fn each_source_gives_its_files() {
        let file = |path: &str, text: &str, mode| (path.to_owned(), text.to_owned(), mode);
        let cases = [
            (json!({"name": "v", "configMap": {"name": "cm"}}), vec![file("k", "v", 0o644)]),
            (json!({"name": "v", "configMap": {"name": "no", "optional": true}}), vec![]),
            (
                json!({"name": "v", "configMap": {"name": "cm", "defaultMode": 256,
                "items": [{"key": "k", "path": "x/y"}]}}),
                vec![file("x/y", "v", 0o400)],
            ),
            (
                json!({"name": "v", "secret": {"secretName": "s",
                "items": [{"key": "p", "path": "q", "mode": 384}]}}),
                vec![file("q", "v", 0o600)],
            ),
            (
                json!({"name": "v", "downwardAPI": {"items": [
                {"path": "l", "fieldRef": {"fieldPath": "metadata.labels"}},
                {"path": "c", "resourceFieldRef": {"containerName": "c", "resource": "limits.cpu"}}]}}),
                vec![file("c", "2", 0o644), file("l", "a=\"b\"", 0o644)],
            ),
            (
                json!({"name": "v", "projected": {"sources": [
                {"configMap": {"name": "cm"}}, {"secret": {"name": "s"}},
                {"downwardAPI": {"items": [{"path": "n", "fieldRef": {"fieldPath": "metadata.name"}}]}}]}}),
                vec![file("k", "v", 0o644), file("n", "web", 0o644), file("p", "v", 0o644)],
            ),
        ];
        for (volume, wanted) in cases {
            assert_eq!(files(volume.clone()), Ok(wanted), "{volume}");
        }
    }

    #[test]
    fn a_files_own_user_wins() {
        let defaults = Defaults::new(None, Some(5));
        assert_eq!(defaults.entry(vec![], None, None).user, Some(5));
        assert_eq!(defaults.entry(vec![], None, Some(6)).user, Some(6));
    }

    #[test]
    fn what_is_missing_is_named() {
        let cases = [
            (json!({"configMap": {"name": "no"}}), Error::NoConfigMap("no".into())),
            (json!({"secret": {"secretName": "no"}}), Error::NoSecret("no".into())),
            (
                json!({"secret": {"secretName": "s", "items": [{"key": "z", "path": "z"}]}}),
                Error::NoSecretKey("z".into()),
            ),
            (json!({"projected": {"sources": [{"future": {}}]}}), Error::Source("future".into())),
            (
                json!({"downwardAPI": {"items": [{"path": "x", "fieldRef": {"fieldPath": "status.podIP"}}]}}),
                Error::Field("status.podIP".into()),
            ),
        ];
        for (volume, wanted) in cases {
            assert_eq!(files(volume.clone()), Err(wanted), "{volume}");
        }
    }
}
