//! Views of the kinds of Gateway API.
//!
//! The definitions are the user's, and of any version or channel. So every field has a default, names stay text,
//! and the version in a path is known only at run time.

use std::borrow::Cow;
use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use kube::core::{ApiResource, DynamicResourceScope};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

use super::conditions::Condition;

pub type Text = Box<str>;
pub type List<T> = Box<[T]>;

#[derive(Clone, Debug, Deserialize)]
pub struct Object<Spec, Status> {
    #[serde(deserialize_with = "client::light::light_metadata")]
    pub metadata: ObjectMeta,
    /// A plugin of Kong has none, and its name stands here.
    #[serde(default, alias = "plugin")]
    pub spec: Spec,
    #[serde(default)]
    pub status: Status,
}

pub type Class = Object<ClassSpec, ClassStatus>;
/// Also a ListenerSet.
pub type Gateway = Object<GatewaySpec, GatewayStatus>;
/// Of any kind.
pub type Route = Object<RouteSpec, RouteStatus>;
pub type Grant = Object<GrantSpec, IgnoredAny>;
pub type Policy = Object<PolicySpec, PolicyStatus>;
/// Of one of other controllers' kinds.
pub type Guard = Object<serde_json::Value, IgnoredAny>;
pub type Definition = Object<DefinitionSpec, DefinitionStatus>;

impl<Spec, Status> client::Decode for Object<Spec, Status>
where
    Spec: Default + DeserializeOwned,
    Status: Default + DeserializeOwned,
{
    fn decode(json: &str) -> serde_json::Result<Self> {
        serde_json::from_str(json)
    }
}

impl<Spec, Status> kube::Resource for Object<Spec, Status> {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(of: &ApiResource) -> Cow<'_, str> {
        Cow::Borrowed(&of.kind)
    }

    fn group(of: &ApiResource) -> Cow<'_, str> {
        Cow::Borrowed(&of.group)
    }

    fn version(of: &ApiResource) -> Cow<'_, str> {
        Cow::Borrowed(&of.version)
    }

    fn plural(of: &ApiResource) -> Cow<'_, str> {
        Cow::Borrowed(&of.plural)
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

/// A reference of any kind.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Ref {
    pub group: Option<Text>,
    pub kind: Option<Text>,
    pub name: Text,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<Text>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub section_name: Option<Text>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<i32>,
}

impl Ref {
    /// The kind, if the group is this one, which is also the default.
    pub fn kind_in<'a>(&'a self, group: &str, usual: &'a str) -> Option<&'a str> {
        let is_in_group = self.group.as_deref().is_none_or(|own| own == group);
        is_in_group.then(|| self.kind.as_deref().unwrap_or(usual))
    }

    /// Its object, for a reference in the namespace `home`.
    pub fn key(&self, home: &str) -> client::ObjectKey {
        client::ObjectKey::new(self.namespace.as_deref().unwrap_or(home), &self.name)
    }
}

macro_rules! read {
    ($($item:item)*) => {$(
        #[derive(Clone, Debug, Default, Deserialize)]
        #[serde(default, rename_all = "camelCase")]
        $item
    )*};
}

macro_rules! read_and_written {
    ($($item:item)*) => {$(
        #[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
        #[serde(default, rename_all = "camelCase")]
        $item
    )*};
}

read! {
    pub struct DefinitionSpec {
        pub versions: List<DefinedVersion>,
    }

    pub struct DefinedVersion {
        pub name: Text,
        pub served: bool,
        pub storage: bool,
    }

    pub struct DefinitionStatus {
        pub conditions: Option<List<Condition>>,
    }

    pub struct ClassSpec {
        pub controller_name: Text,
        pub parameters_ref: Option<IgnoredAny>,
    }

    pub struct GatewaySpec {
        pub gateway_class_name: Text,
        pub listeners: List<Listener>,
        pub addresses: List<Address>,
        pub allowed_listeners: Allowed,
        pub infrastructure: Infrastructure,
        pub tls: GatewayTls,
        /// Of a ListenerSet.
        pub parent_ref: Ref,
    }

    pub struct Infrastructure {
        pub labels: BTreeMap<String, String>,
        pub annotations: BTreeMap<String, String>,
        pub parameters_ref: Option<IgnoredAny>,
    }

    pub struct GatewayTls {
        pub backend: TowardsBackends,
        pub frontend: TowardsClients,
    }

    pub struct TowardsBackends {
        pub client_certificate_ref: Option<Ref>,
    }

    pub struct TowardsClients {
        pub default: ClientTls,
        pub per_port: List<PortTls>,
    }

    pub struct PortTls {
        pub port: i32,
        pub tls: ClientTls,
    }

    pub struct ClientTls {
        pub validation: Option<ClientValidation>,
    }

    pub struct ClientValidation {
        pub ca_certificate_refs: List<Ref>,
        pub mode: Text,
    }

    pub struct Listener {
        pub name: Text,
        pub hostname: Text,
        pub port: i32,
        pub protocol: Text,
        pub tls: ListenerTls,
        pub allowed_routes: Allowed,
    }

    pub struct ListenerTls {
        pub mode: Text,
        pub certificate_refs: List<Ref>,
        pub options: BTreeMap<String, String>,
    }

    pub struct Allowed {
        pub kinds: List<Ref>,
        pub namespaces: Namespaces,
    }

    pub struct Namespaces {
        pub from: Option<Text>,
        pub selector: Option<LabelSelector>,
    }

    pub struct RouteSpec {
        pub parent_refs: List<Ref>,
        pub hostnames: List<Text>,
        pub rules: List<Rule>,
    }

    pub struct Rule {
        pub matches: List<Match>,
        pub filters: List<Filter>,
        pub backend_refs: List<BackendRef>,
        pub timeouts: Option<Box<Timeouts>>,
        /// Of the experimental channel, as is the next.
        pub retry: Option<IgnoredAny>,
        pub session_persistence: Option<IgnoredAny>,
    }

    pub struct Timeouts {
        pub request: Option<Text>,
        pub backend_request: Option<Text>,
    }

    pub struct Match {
        pub path: Option<Comparison>,
        pub method: Option<Method>,
        pub headers: List<Comparison>,
        pub query_params: List<Comparison>,
    }

    pub struct Comparison {
        #[serde(rename = "type")]
        pub type_: Option<Text>,
        pub name: Text,
        pub value: Option<Text>,
    }

    pub struct GrpcMethod {
        #[serde(rename = "type")]
        pub type_: Option<Text>,
        pub service: Option<Text>,
        pub method: Option<Text>,
    }

    pub struct BackendRef {
        #[serde(flatten)]
        pub target: Ref,
        pub weight: Option<i64>,
        pub filters: List<Filter>,
    }

    pub struct Filter {
        #[serde(rename = "type")]
        pub type_: Text,
        pub request_header_modifier: Option<Box<HeaderEdits>>,
        pub response_header_modifier: Option<Box<HeaderEdits>>,
        pub request_redirect: Option<Box<Location>>,
        pub url_rewrite: Option<Box<Location>>,
        pub request_mirror: Option<Box<Mirror>>,
        pub cors: Option<Box<Cors>>,
    }

    pub struct HeaderEdits {
        pub set: List<Header>,
        pub add: List<Header>,
        pub remove: List<Text>,
    }

    pub struct Header {
        pub name: Text,
        pub value: Text,
    }

    pub struct Location {
        pub scheme: Option<Text>,
        pub hostname: Option<Text>,
        pub port: Option<i32>,
        pub path: Option<PathEdit>,
        pub status_code: Option<i32>,
    }

    pub struct PathEdit {
        #[serde(rename = "type")]
        pub type_: Text,
        pub replace_full_path: Text,
        pub replace_prefix_match: Text,
    }

    pub struct Mirror {
        pub backend_ref: Ref,
        pub percent: Option<i32>,
        pub fraction: Option<Fraction>,
    }

    pub struct Fraction {
        pub numerator: i32,
        pub denominator: Option<i32>,
    }

    pub struct Cors {
        pub allow_origins: List<Text>,
        pub allow_methods: List<Text>,
        pub allow_headers: List<Text>,
        pub expose_headers: List<Text>,
        pub allow_credentials: bool,
        pub max_age: Option<i32>,
    }

    pub struct GrantSpec {
        pub from: List<Ref>,
        pub to: List<Ref>,
    }

    pub struct PolicySpec {
        pub target_refs: List<Ref>,
        pub validation: ServerValidation,
        pub options: BTreeMap<String, String>,
    }

    pub struct ServerValidation {
        pub ca_certificate_refs: List<Ref>,
        #[serde(rename = "wellKnownCACertificates")]
        pub well_known: Option<Text>,
        pub hostname: Text,
        pub subject_alt_names: List<AlternativeName>,
    }

    pub struct AlternativeName {
        pub hostname: Option<String>,
        pub uri: Option<String>,
    }
}

impl TowardsClients {
    pub fn validations(&self) -> impl Iterator<Item = &ClientValidation> {
        self.per_port.iter().map(|it| &it.tls).chain([&self.default]).flat_map(|it| &it.validation)
    }
}

impl ClientValidation {
    pub fn is_lenient(&self) -> bool {
        &*self.mode == "AllowInsecureFallback"
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
pub enum Method {
    Http(Text),
    Grpc(Box<GrpcMethod>),
}

read_and_written! {
    pub struct ClassStatus {
        pub conditions: List<Condition>,
        pub supported_features: List<serde_json::Value>,
    }

    pub struct GatewayStatus {
        pub conditions: List<Condition>,
        pub listeners: List<ListenerStatus>,
        pub addresses: List<Address>,
        pub attached_listener_sets: Option<i64>,
    }

    pub struct Address {
        #[serde(rename = "type")]
        pub type_: Option<Text>,
        pub value: Text,
    }

    pub struct ListenerStatus {
        pub name: Text,
        pub supported_kinds: List<GroupKind>,
        pub attached_routes: i64,
        pub conditions: List<Condition>,
    }

    pub struct GroupKind {
        pub group: Text,
        pub kind: Text,
    }

    pub struct RouteStatus {
        pub parents: List<ParentStatus>,
    }

    pub struct ParentStatus {
        pub parent_ref: Ref,
        pub controller_name: Text,
        pub conditions: List<Condition>,
    }

    pub struct PolicyStatus {
        pub ancestors: List<AncestorStatus>,
    }

    pub struct AncestorStatus {
        pub ancestor_ref: Ref,
        pub controller_name: Text,
        pub conditions: List<Condition>,
    }
}
