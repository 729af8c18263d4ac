//! OpenAPI paths of a group and version, from the rows of the resource table.

use serde_json::{Map, Value, json};

use super::components::Components;
use super::custom;
use super::operations::{Kind, Operation};
use super::parameters as parameter;
use crate::resource::{Resource, Subresource, Verb};

pub(super) type Paths = Map<String, Value>;

/// The discovery path of the group and version.
pub(super) fn discovery(group: &str, version: &str, components: &mut Components) -> Paths {
    let list = components.meta("APIResourceList");
    let kind = Kind { group: "", version: "v1", kind: "APIResourceList" };
    let title = title(group, version);
    let operation =
        Operation::new("get", format!("get{title}APIResources"), &tag(group, version), &kind)
            .answers(&[200], &list);
    let mut paths = Paths::new();
    paths.insert(format!("{}/", root(group, version)), json!({"get": operation.build()}));
    paths
}

/// Adds a resource's collection, its objects and their subresources.
pub(super) fn add_resource(paths: &mut Paths, resource: &Resource, components: &mut Components) {
    let row = Row::new(resource, components);
    let root = root(&resource.group, &resource.version);
    let plural = &resource.plural;
    let collection = if resource.namespaced {
        format!("{root}/namespaces/{{namespace}}/{plural}")
    } else {
        format!("{root}/{plural}")
    };
    let mut within = vec![];
    if resource.namespaced {
        within.push("namespace");
        if row.has(Verb::List) {
            let everywhere = row.list(&row.id_for_all_namespaces("list"));
            add(paths, format!("{root}/{plural}"), &[], vec![("get", everywhere)]);
        }
    }
    add(paths, collection.clone(), &within, row.collection_operations(components));
    within.insert(0, "name");
    let object = format!("{collection}/{{name}}");
    let verbs = [Verb::Get, Verb::Update, Verb::Patch, Verb::Delete];
    add(paths, object.clone(), &within, row.operations(&verbs, components));
    for subresource in &resource.subresources {
        let operations = row.subresource_operations(subresource, components);
        add(paths, format!("{object}/{}", subresource.name), &within, operations);
    }
    for (name, options) in resource.connecting() {
        paths.insert(format!("{object}/{name}"), row.connect(name, options, &within));
        if name == "proxy" {
            let within = [&within[..], &["path"]].concat();
            paths.insert(format!("{object}/{name}/{{path}}"), row.connect(name, options, &within));
        }
    }
}

/// Adds a path unless it has no operations.
fn add(paths: &mut Paths, path: String, within: &[&str], operations: Vec<(&str, Value)>) {
    if operations.is_empty() {
        return;
    }
    let mut item = Map::new();
    let mut parameters: Vec<Value> = within.iter().map(|name| parameter::path(name)).collect();
    parameters.extend(parameter::query(&parameter::COMMON));
    item.insert("parameters".into(), parameters.into());
    item.extend(operations.into_iter().map(|(method, operation)| (method.to_owned(), operation)));
    paths.insert(path, item.into());
}

/// A resource and what its operations share.
struct Row<'a> {
    resource: &'a Resource,
    tag: String,
    /// `AppsV1`.
    title: String,
    object: Value,
    list: Value,
}

impl<'a> Row<'a> {
    fn new(resource: &'a Resource, components: &mut Components) -> Self {
        let (group, version) = (&resource.group, &resource.version);
        let (object, list) = match &resource.custom {
            Some(kind) => custom::add(components, resource, kind),
            None => (
                components.kind(group, version, &resource.kind),
                components.kind(group, version, &resource.list_kind()),
            ),
        };
        Row { resource, tag: tag(group, version), title: title(group, version), object, list }
    }

    fn has(&self, verb: Verb) -> bool {
        self.resource.verbs.contains(&verb)
    }

    fn kind(&self) -> Kind<'_> {
        let Resource { group, version, kind, .. } = self.resource;
        Kind { group, version, kind }
    }

    /// `listCoreV1NamespacedPod`.
    fn id(&self, verb: &str) -> String {
        self.qualified_id(verb, "")
    }

    /// `deleteCoreV1CollectionNamespacedPod`.
    fn qualified_id(&self, verb: &str, qualifier: &str) -> String {
        let scope = if self.resource.namespaced { "Namespaced" } else { "" };
        format!("{verb}{}{qualifier}{scope}{}", self.title, self.resource.kind)
    }

    fn id_for_all_namespaces(&self, verb: &str) -> String {
        format!("{verb}{}{}ForAllNamespaces", self.title, self.resource.kind)
    }

    fn operation(&self, action: &str, id: String) -> Operation {
        Operation::new(action, id, &self.tag, &self.kind()).on(self.resource)
    }

    fn list(&self, id: &str) -> Value {
        self.operation("list", id.to_owned())
            .parameters(&parameter::LIST)
            .answers_list(&self.list)
            .build()
    }

    fn collection_operations(&self, components: &mut Components) -> Vec<(&'static str, Value)> {
        let mut operations = Vec::new();
        if self.has(Verb::List) {
            operations.push(("get", self.list(&self.id("list"))));
        }
        operations.extend(self.operations(&[Verb::Create], components));
        if self.has(Verb::DeleteCollection) {
            let delete = self
                .operation("deletecollection", self.qualified_id("delete", "Collection"))
                .parameters(&parameter::DELETE_COLLECTION)
                .takes(components.meta("DeleteOptions"))
                .answers(&[200], &components.meta("Status"));
            operations.push(("delete", delete.build()));
        }
        operations
    }

    /// The operations for those of `verbs` that the resource has.
    fn operations(
        &self,
        verbs: &[Verb],
        components: &mut Components,
    ) -> Vec<(&'static str, Value)> {
        let new = |action: &str, verb: &str| self.operation(action, self.id(verb));
        let deleted = self.resource.returns_deleted.then_some(&self.object);
        let verbs = verbs.iter().filter(|verb| self.has(**verb));
        verbs.filter_map(|verb| on_object(*verb, new, &self.object, deleted, components)).collect()
    }

    /// The path item of a connecting subresource.
    fn connect(&self, name: &str, options: &str, within: &[&str]) -> Value {
        let has_path = within.contains(&"path");
        let mut parameters: Vec<Value> = within.iter().map(|name| parameter::path(name)).collect();
        parameters.extend(parameter::query(parameter::connect(name)));
        let mut item = json!({"parameters": parameters});
        let methods = ["get", "post", "put", "patch", "delete", "head", "options"];
        for method in if name == "proxy" { &methods[..] } else { &methods[..2] } {
            let id = self.qualified_id("connect", &capitalised(method)) + &capitalised(name);
            let id = if has_path { id + "WithPath" } else { id };
            let kind = Kind { kind: options, ..self.kind() };
            item[method] =
                Operation::new("connect", id, &self.tag, &kind).answers_anything().build();
        }
        item
    }

    fn subresource_operations(
        &self,
        subresource: &Subresource,
        components: &mut Components,
    ) -> Vec<(&'static str, Value)> {
        let kind = match &subresource.response_kind {
            Some((group, version, kind)) => Kind { group, version, kind },
            None => self.kind(),
        };
        let schema = match subresource.response_kind {
            Some(_) => components.kind(kind.group, kind.version, kind.kind),
            None => self.object.clone(),
        };
        let operation = |action: &str, verb: &str| {
            let id = format!("{}{}", self.id(verb), capitalised(&subresource.name));
            Operation::new(action, id, &self.tag, &kind).on(self.resource)
        };
        let verbs = subresource.verbs.iter();
        let operations = verbs.filter_map(|verb| match verb {
            Verb::Get if subresource.name == "log" => {
                let get = operation("get", "read").parameters(&parameter::LOG).answers_text();
                Some(("get", get.build()))
            }
            _ => on_object(*verb, operation, &schema, None, components),
        });
        operations.collect()
    }
}

/// Method and operation of a verb on one object of `schema`. `new` begins an operation from its
/// action and the verb of its id. `deleted` is the answer to a delete, if that is no Status.
fn on_object(
    verb: Verb,
    new: impl Fn(&str, &str) -> Operation,
    schema: &Value,
    deleted: Option<&Value>,
    components: &mut Components,
) -> Option<(&'static str, Value)> {
    let write = |action: &str, verb: &str| {
        new(action, verb).parameters(&parameter::WRITE).takes(schema.clone())
    };
    let (method, operation) = match verb {
        Verb::Get => ("get", new("get", "read").answers(&[200], schema)),
        Verb::Create => ("post", write("post", "create").answers(&[200, 201, 202], schema)),
        Verb::Update => ("put", write("put", "replace").answers(&[200, 201], schema)),
        Verb::Patch => {
            let patch = new("patch", "patch").parameters(&parameter::PATCH);
            ("patch", patch.takes_patch(&components.patch()).answers(&[200, 201], schema))
        }
        Verb::Delete => {
            let answer = deleted.cloned().unwrap_or_else(|| components.meta("Status"));
            let delete = new("delete", "delete").parameters(&parameter::DELETE);
            ("delete", delete.takes(components.meta("DeleteOptions")).answers(&[200, 202], &answer))
        }
        // Verbs of collections.
        Verb::DeleteCollection | Verb::List | Verb::Watch => return None,
    };
    Some((method, operation.build()))
}

/// `/api/v1` or `/apis/apps/v1`.
fn root(group: &str, version: &str) -> String {
    if group.is_empty() { format!("/api/{version}") } else { format!("/apis/{group}/{version}") }
}

/// `core_v1`, `rbacAuthorization_v1`.
fn tag(group: &str, version: &str) -> String {
    let mut words = group_words(group);
    let first = words.next().unwrap_or_default().to_owned();
    format!("{}_{version}", words.fold(first, |tag, word| tag + &capitalised(word)))
}

/// `CoreV1`, `RbacAuthorizationV1`.
fn title(group: &str, version: &str) -> String {
    group_words(group).map(capitalised).collect::<String>() + &capitalised(version)
}

fn group_words(group: &str) -> impl Iterator<Item = &str> {
    let group = if group.is_empty() { "core" } else { group };
    group.trim_end_matches(".k8s.io").split(['.', '-'])
}

fn capitalised(word: &str) -> String {
    let mut letters = word.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}
