//! Write requests that need no whole object: creation from JSON, patches, deletion.
//!
//! Light types lack fields, so nothing here takes one. A status is written as the difference
//! between the one that was read and the new one, with the resourceVersion that was read as
//! precondition. Most of upstream's roles allow `update` and not `patch`: [`update`] serves those.

use kube::api::{DeleteParams, GetParams, Patch, PatchParams, PostParams, Preconditions, Request};
use kube::{Client, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::dynamic::Item;

fn requests<K: Resource<DynamicType = ()>>(namespace: &str) -> Request {
    let namespace = Some(namespace).filter(|namespace| !namespace.is_empty());
    Request::new(K::url_path(&(), namespace))
}

/// Creates `object`; returns it as the server stored it.
pub async fn create<K>(client: &Client, namespace: &str, object: &Value) -> kube::Result<K>
where
    K: Resource<DynamicType = ()> + DeserializeOwned,
{
    let body = serde_json::to_vec(object).map_err(kube::Error::SerdeError)?;
    let request = requests::<K>(namespace).create(&PostParams::default(), body);
    client.request(request.map_err(kube::Error::BuildRequest)?).await
}

pub async fn get<K>(client: &Client, namespace: &str, name: &str) -> kube::Result<Option<K>>
where
    K: Resource<DynamicType = ()> + DeserializeOwned,
{
    let request = requests::<K>(namespace).get(name, &GetParams::default());
    match client.request(request.map_err(kube::Error::BuildRequest)?).await {
        Err(error) if crate::error::is_not_found(&error) => Ok(None),
        result => result.map(Some),
    }
}

/// Patches `name`; returns the patched object.
pub async fn patch<K>(
    client: &Client,
    namespace: &str,
    name: &str,
    patch: &Patch<Value>,
) -> kube::Result<K>
where
    K: Resource<DynamicType = ()> + DeserializeOwned,
{
    let request = requests::<K>(namespace).patch(name, &PatchParams::default(), patch);
    client.request(request.map_err(kube::Error::BuildRequest)?).await
}

/// Patches the status of `name`; returns the patched object.
pub async fn patch_status<K>(
    client: &Client,
    namespace: &str,
    name: &str,
    patch: &Patch<Value>,
) -> kube::Result<K>
where
    K: Resource<DynamicType = ()> + DeserializeOwned,
{
    let request =
        requests::<K>(namespace).patch_subresource("status", name, &PatchParams::default(), patch);
    client.request(request.map_err(kube::Error::BuildRequest)?).await
}

/// The whole object.
pub async fn read<K: Resource<DynamicType = ()>>(
    client: &Client,
    namespace: &str,
    name: &str,
) -> kube::Result<Value> {
    let request = requests::<K>(namespace).get(name, &GetParams::default());
    client.request(request.map_err(kube::Error::BuildRequest)?).await
}

/// The effect of a merge patch through GET and PUT.
pub async fn update<K: Resource<DynamicType = ()>>(
    client: &Client,
    namespace: &str,
    name: &str,
    subresource: Option<&str>,
    change: &Value,
) -> kube::Result<Item> {
    let mut object = objects::patch::merge(&read::<K>(client, namespace, name).await?, change);
    // Absent means unchanged, and spares the server their parsing.
    if let Some(metadata) = object["metadata"].as_object_mut() {
        metadata.remove("managedFields");
    }
    replace::<K>(client, namespace, name, subresource, &object).await
}

/// As [`update`], for the result of [`status_patch`].
pub async fn update_status<K: Resource<DynamicType = ()>>(
    client: &Client,
    namespace: &str,
    name: &str,
    patch: &Patch<Value>,
) -> kube::Result<Item> {
    let Patch::Merge(change) = patch else { unreachable!("a status is written as a merge patch") };
    update::<K>(client, namespace, name, Some("status"), change).await
}

/// Writes a whole object.
pub async fn replace<K: Resource<DynamicType = ()>>(
    client: &Client,
    namespace: &str,
    name: &str,
    subresource: Option<&str>,
    object: &Value,
) -> kube::Result<Item> {
    let (requests, params, body) =
        (requests::<K>(namespace), PostParams::default(), object.to_string().into_bytes());
    let request = match subresource {
        Some(subresource) => requests.replace_subresource(subresource, name, &params, body),
        None => requests.replace(name, &params, body),
    };
    client.request(request.map_err(kube::Error::BuildRequest)?).await
}

/// Deletes the object of that name; if `uid` is given, only if the uid matches.
pub async fn delete<K>(
    client: &Client,
    namespace: &str,
    name: &str,
    uid: Option<&str>,
    params: DeleteParams,
) -> kube::Result<()>
where
    K: Resource<DynamicType = ()>,
{
    let preconditions =
        uid.map(|uid| Preconditions { uid: Some(uid.to_owned()), resource_version: None });
    let params = DeleteParams { preconditions: preconditions.or(params.preconditions), ..params };
    let request = requests::<K>(namespace).delete(name, &params);
    client.request_text(request.map_err(kube::Error::BuildRequest)?).await.map(drop)
}

/// Merge patch of `status` from `old` to `new`, refused if the object has changed since
/// `resource_version`. `None` if there is no difference.
pub fn status_patch<S: Serialize>(
    resource_version: Option<&str>,
    old: &S,
    new: &S,
) -> Option<Patch<Value>> {
    let difference = merge_difference(&to_value(old), &to_value(new))?;
    Some(Patch::Merge(json!({
        "metadata": { "resourceVersion": resource_version },
        "status": difference,
    })))
}

/// The merge patch (RFC 7386) that turns `old` into `new`; `None` if they are equal.
pub fn merge_difference(old: &Value, new: &Value) -> Option<Value> {
    let (Value::Object(old_fields), Value::Object(new_fields)) = (old, new) else {
        return (old != new).then(|| new.clone());
    };
    let mut patch = Map::new();
    for name in old_fields.keys().filter(|name| !new_fields.contains_key(*name)) {
        patch.insert(name.clone(), Value::Null);
    }
    for (name, value) in new_fields {
        let before = old_fields.get(name).unwrap_or(&Value::Null);
        if let Some(difference) = merge_difference(before, value) {
            patch.insert(name.clone(), difference);
        }
    }
    (!patch.is_empty()).then_some(Value::Object(patch))
}

fn to_value<S: Serialize>(status: &S) -> Value {
    // Cannot fail: statuses are plain structs with string keys.
    serde_json::to_value(status).expect("a status serializes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_merge_difference_sets_changes_and_removes() {
        let cases = [
            (json!({"a": 1}), json!({"a": 1}), None),
            (json!({"a": 1}), json!({"a": 2}), Some(json!({"a": 2}))),
            (json!({"a": 1, "b": 1}), json!({"b": 1}), Some(json!({"a": null}))),
            (json!({}), json!({"a": {"b": []}}), Some(json!({"a": {"b": []}}))),
            (
                json!({"a": {"b": 1, "c": 1}}),
                json!({"a": {"b": 1, "c": 2}}),
                Some(json!({"a": {"c": 2}})),
            ),
            (json!({"a": [1, 2]}), json!({"a": [2]}), Some(json!({"a": [2]}))),
        ];
        for (old, new, expected) in cases {
            assert_eq!(merge_difference(&old, &new), expected, "{old} -> {new}");
        }
    }
}
