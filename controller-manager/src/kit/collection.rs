//! Requests to the objects of one resource. They neither read a cache nor wait for one.

use client::{ResourceType, list};
use kube::Client;
use kube::api::{DeleteParams, GetParams, ListParams, Patch, PatchParams, PostParams, Request};
use kube::core::{ListMeta, request};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::dynamic::Item;
use crate::error::{Error, Result, found};
use crate::objects::Light;

type Built = Result<http::Request<Vec<u8>>, request::Error>;

/// The objects of a resource in one namespace, or in the cluster.
pub struct Collection {
    client: Client,
    requests: Request,
    /// For messages.
    kind: String,
}

/// A list without its items.
#[derive(Deserialize)]
struct Envelope {
    #[serde(default)]
    metadata: ListMeta,
}

impl Collection {
    pub fn new(client: &Client, path: String, kind: &str) -> Self {
        Self { client: client.clone(), requests: Request::new(path), kind: kind.to_owned() }
    }

    /// An empty namespace stands for the cluster.
    pub fn of<K: Light>(client: &Client, namespace: &str) -> Self {
        Self::from_type(client, ResourceType::of::<K>(), namespace)
    }

    pub(super) fn from_type(client: &Client, resource: ResourceType, namespace: &str) -> Self {
        Self::new(client, resource.path(namespace), &resource.kind)
    }

    /// Reads an object, or with `name/subresource` a part of one.
    pub async fn read<T: DeserializeOwned>(&self, name: &str) -> Result<T> {
        let request = match name.split_once('/') {
            Some((name, subresource)) => self.requests.get_subresource(subresource, name),
            None => self.requests.get(name, &GetParams::default()),
        };
        self.send("read", name, request).await
    }

    /// Reads a path below the collection, which may have a query. The caller escapes its parts.
    pub async fn read_path<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        let request =
            http::Request::get(format!("{}/{path}", self.requests.url_path)).body(Vec::new());
        self.send("read", path, request.map_err(request::Error::BuildRequest)).await
    }

    /// `None` if the object does not exist. Fails if its resource is not served in this version.
    pub async fn metadata(&self, name: &str) -> Result<Option<Item>> {
        let request = self.requests.get_metadata(name, &GetParams::default());
        match self.send::<Item>("read", name, request).await {
            Err(error) if error.is_object_missing() => Ok(None),
            read => read.map(Some),
        }
    }

    /// Calls `visit` for each object of a consistent list.
    pub async fn for_each<T: DeserializeOwned>(&self, visit: impl FnMut(T) + Send) -> Result<()> {
        self.for_each_selected(ListParams::default(), visit).await
    }

    /// As `for_each`, with the selectors of `params`.
    pub async fn for_each_selected<T: DeserializeOwned>(
        &self,
        params: ListParams,
        visit: impl FnMut(T) + Send,
    ) -> Result<()> {
        self.pages(Request::list, params, visit).await.map(drop)
    }

    /// As `for_each`, with only their metadata.
    pub async fn for_each_item(&self, visit: impl FnMut(Item) + Send) -> Result<()> {
        self.pages(Request::list_metadata, ListParams::default(), visit).await.map(drop)
    }

    pub async fn list<T: DeserializeOwned + Send>(&self) -> Result<Vec<T>> {
        let mut all = Vec::new();
        self.for_each(|object| all.push(object)).await?;
        Ok(all)
    }

    pub async fn list_metadata(&self) -> Result<Vec<Item>> {
        let mut all = Vec::new();
        self.for_each_item(|item| all.push(item)).await?;
        Ok(all)
    }

    /// The resourceVersion that a list would have now.
    pub async fn version(&self) -> Result<Option<String>> {
        let request = self.requests.list_metadata(&ListParams::default().limit(1));
        Ok(self.send::<Envelope>("list", "objects", request).await?.metadata.resource_version)
    }

    /// Calls `visit` for each object of a consistent list, and returns the list's resourceVersion.
    pub async fn pages<T: DeserializeOwned>(
        &self,
        form: list::Form,
        params: ListParams,
        mut visit: impl FnMut(T) + Send,
    ) -> Result<Option<String>> {
        let mut parse = |json: &str| serde_json::from_str::<T>(json).map(&mut visit);
        let listed = list::for_each(&self.client, &self.requests, form, params, &mut parse).await;
        listed.map_err(|error| self.failed("list", "objects", error))
    }

    /// Returns the object as the server stored it.
    pub async fn create<T: DeserializeOwned>(&self, object: &Value) -> Result<T> {
        let request = self.requests.create(&PostParams::default(), object.to_string().into());
        self.send("create", object["metadata"]["name"].as_str().unwrap_or("object"), request).await
    }

    pub async fn post<T: DeserializeOwned>(
        &self,
        name: &str,
        subresource: &str,
        body: &Value,
    ) -> Result<T> {
        let (params, body) = (PostParams::default(), body.to_string().into());
        let request = self.requests.create_subresource(subresource, name, &params, body);
        self.send("post to", name, request).await
    }

    /// Patches an object, or with `name/subresource` a part of one.
    pub async fn patch(&self, name: &str, patch: &Patch<Value>) -> Result<Item> {
        self.send("patch", name, self.patch_request(name, &PatchParams::default(), patch)).await
    }

    /// A forced server-side apply to an object, or with `name/subresource` to a part of one.
    pub async fn apply(&self, name: &str, manager: &str, object: &Value) -> Result<Item> {
        let params = PatchParams::apply(manager).force();
        self.send("apply", name, self.patch_request(name, &params, &Patch::Apply(object))).await
    }

    fn patch_request(
        &self,
        name: &str,
        params: &PatchParams,
        patch: &Patch<impl Serialize>,
    ) -> Built {
        match name.split_once('/') {
            Some((name, subresource)) => {
                self.requests.patch_subresource(subresource, name, params, patch)
            }
            None => self.requests.patch(name, params, patch),
        }
    }

    /// Sends a merge patch, which every kind supports, and asks only for metadata in return.
    pub async fn patch_metadata(&self, name: &str, patch: Value) -> Result<Option<Item>> {
        let request =
            self.requests.patch_metadata(name, &PatchParams::default(), &Patch::Merge(patch));
        found(self.send("patch", name, request).await)
    }

    /// Writes a whole object, or with `name/subresource` a part of one.
    pub async fn replace(&self, name: &str, object: &Value) -> Result<Item> {
        let (params, body) = (PostParams::default(), object.to_string().into());
        let request = match name.split_once('/') {
            Some((name, subresource)) => {
                self.requests.replace_subresource(subresource, name, &params, body)
            }
            None => self.requests.replace(name, &params, body),
        };
        self.send("update", name, request).await
    }

    /// Succeeds also if the object is gone.
    pub async fn delete(&self, name: &str, params: &DeleteParams) -> Result<()> {
        found(self.text("delete", name, self.requests.delete(name, params)).await).map(drop)
    }

    pub async fn delete_all(&self, params: &DeleteParams) -> Result<()> {
        let request = self.requests.delete_collection(params, &ListParams::default());
        // The answer has all deleted objects, so it is not kept.
        let deleted = async {
            let request = request.map_err(kube::Error::BuildRequest)?;
            let answer = self.client.request_stream(request).await?;
            let mut nowhere = futures::io::sink();
            futures::io::copy_buf(answer, &mut nowhere).await.map_err(kube::Error::ReadEvents)
        };
        deleted.await.map(drop).map_err(|error| self.failed("delete", "objects", error))
    }

    async fn send<T: DeserializeOwned>(&self, verb: &str, name: &str, request: Built) -> Result<T> {
        let answer = self.text(verb, name, request).await?;
        serde_json::from_str(&answer)
            .map_err(|error| self.failed(verb, name, kube::Error::SerdeError(error)))
    }

    async fn text(&self, verb: &str, name: &str, request: Built) -> Result<String> {
        let answer =
            async { self.client.request_text(request.map_err(kube::Error::BuildRequest)?).await };
        answer.await.map_err(|error| self.failed(verb, name, error))
    }

    fn failed(&self, verb: &str, name: &str, error: kube::Error) -> Error {
        Error::request(format!("{verb} {} {name}", self.kind), error)
    }
}
