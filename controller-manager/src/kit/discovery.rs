//! Discovery of only some kinds, at a cost that does not grow with the others.

use http::StatusCode;
use http::header::ACCEPT;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::APIGroup;
use kube::Client;
use kube::core::{ApiResource, GroupVersionKind, Status};
use objects::validation::names::dns1123_subdomain;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::dynamic::{Kind, Kinds, split_api_version};
use crate::error::{Error, Result};

/// An `APIResourceList`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ResourceList {
    group_version: String,
    resources: Option<Vec<Listed>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Listed {
    name: String,
    kind: String,
    namespaced: bool,
    verbs: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Inventory {
    kind: String,
    items: Vec<ResourceList>,
}

impl Kinds {
    /// The kinds of one API group, of which there are none if the server lacks it.
    pub async fn discover_group(client: &Client, group: &str) -> Result<Self> {
        let mut lists = Vec::new();
        if group.is_empty() {
            lists.extend(read::<ResourceList>(client, "/api/v1").await?);
        } else if dns1123_subdomain(group).is_empty() {
            let found = read::<APIGroup>(client, &format!("/apis/{group}")).await?;
            for version in found.unwrap_or_default().versions {
                let path = format!("/apis/{}", version.group_version);
                lists.extend(read::<ResourceList>(client, &path).await?);
            }
        }
        Ok(from_lists(lists))
    }

    /// The kinds of the group that a reference names.
    pub async fn discover_referenced(client: &Client, api_version: &str) -> Result<Self> {
        let (group, _) = split_api_version(api_version);
        Self::discover_group(client, group).await
    }

    /// At least those kinds that have an object in `namespace`. A server without Coracle's inventory gives all.
    pub async fn discover_occupied(client: &Client, namespace: &str) -> Result<Self> {
        let path = format!("/apis/inventory.coracle.io/v1/namespaces/{namespace}/resources");
        match read::<Inventory>(client, &path).await {
            Ok(Some(inventory)) if inventory.kind == "Inventory" => Ok(from_lists(inventory.items)),
            // Discovery would silently lack a kind that the server is still loading.
            Err(error) if error.status().is_some_and(|it| matches!(it.code, 429 | 500..)) => {
                Err(error)
            }
            Ok(_) | Err(_) => Self::discover(client).await,
        }
    }
}

fn from_lists(lists: Vec<ResourceList>) -> Kinds {
    let mut kinds = Vec::new();
    for list in lists {
        let (group, version) = split_api_version(&list.group_version);
        for listed in list.resources.into_iter().flatten().filter(|it| !it.name.contains('/')) {
            let name = GroupVersionKind::gvk(group, version, &listed.kind);
            kinds.push(Kind {
                resource: ApiResource::from_gvk_with_plural(&name, &listed.name),
                namespaced: listed.namespaced,
                operations: listed.verbs.unwrap_or_default(),
            });
        }
    }
    Kinds::from_versions(kinds)
}

/// `None` for an unknown path. Its answer is plain text, about which kube's own requests would log a warning.
async fn read<T: DeserializeOwned>(client: &Client, path: &str) -> Result<Option<T>> {
    let document = async {
        let request = http::Request::get(path).header(ACCEPT, "application/json");
        let request = request.body(Vec::<u8>::new().into()).map_err(kube::Error::HttpError)?;
        let response = client.send(request).await?;
        let code = response.status();
        let body = response.into_body().collect_bytes().await?;
        match code {
            StatusCode::OK => serde_json::from_slice(&body).map_err(kube::Error::SerdeError),
            StatusCode::NOT_FOUND => Ok(None),
            _ => {
                let sent = serde_json::from_slice::<Status>(&body);
                let message = sent.map_or_else(|_| code.to_string(), |sent| sent.message);
                let status = Status { code: code.as_u16(), message, ..Status::default() };
                Err(kube::Error::Api(Box::new(status)))
            }
        }
    };
    document.await.map_err(|error| Error::request(format!("discover {path}"), error))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_resource_is_taken_once_in_its_most_stable_version() {
        let lists = json!([
            {"groupVersion": "x.io/v2beta1", "resources": [{"name": "as"}, {"name": "bs"}]},
            {"groupVersion": "x.io/v1", "resources": [{"name": "as"}, {"name": "cs/status"}]},
            {"groupVersion": "y.io/v1", "resources": null},
            {"groupVersion": "v1", "resources": [{"name": "as"}]},
        ]);
        let kinds = from_lists(serde_json::from_value(lists).unwrap());
        let found: Vec<_> = kinds
            .iter()
            .map(|kind| (&*kind.resource.plural, &*kind.resource.api_version))
            .collect();
        assert_eq!(found, [("as", "v1"), ("as", "x.io/v1"), ("bs", "x.io/v2beta1")]);
    }
}
