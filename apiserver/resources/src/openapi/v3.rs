//! OpenAPI v3 document of one group and version.

use serde_json::{Value, json};

use super::components::Components;
use super::{gnostic, paths};
use crate::resource::Resource;

/// JSON document for `/openapi/v3/api/v1` or `/openapi/v3/apis/<group>/<version>`: the paths of the
/// `resources` in this group and version, and the definitions that they use.
pub fn v3_document(group: &str, version: &str, resources: &[&Resource]) -> Vec<u8> {
    document(group, version, resources).to_string().into_bytes()
}

/// The same in the protobuf form (`application/com.github.proto-openapi.spec.v3@v1.0+protobuf`).
pub fn v3_document_protobuf(group: &str, version: &str, resources: &[&Resource]) -> Vec<u8> {
    gnostic::v3::document(&document(group, version, resources))
}

fn document(group: &str, version: &str, resources: &[&Resource]) -> Value {
    let mut components = Components::new(group, version);
    let mut paths = paths::discovery(group, version, &mut components);
    for resource in resources {
        if resource.group == group && resource.version == version {
            paths::add_resource(&mut paths, resource, &mut components);
        }
    }
    json!({
        "openapi": "3.0.0",
        "info": {"title": "Kubernetes", "version": format!("v{}.0", kubernetes::Minor::current())},
        "paths": paths,
        "components": {
            "schemas": components.into_schemas(),
            "securitySchemes": {
                "BearerToken": {
                    "type": "apiKey",
                    "description": "Bearer token authentication",
                    "name": "authorization",
                    "in": "header",
                },
            },
        },
    })
}
