//! The variable `authorizer` of expressions.

use std::fmt;

use apiserver_core::permission::Authorizer;
use apiserver_core::request::{Attributes, Path, ResourcePath};
use cel::{Access, Decision, Value, Variables};
use objects::Identity;
use objects::fields::text;

pub struct Checks<'a> {
    pub authorizer: &'a dyn Authorizer,
    pub identity: &'a Identity,
}

impl Checks<'_> {
    /// Adds `authorizer`, and `authorizer.requestResource` for an AdmissionRequest.
    pub fn bind<'v>(
        &'v self,
        variables: Variables<'v>,
        request: &serde_json::Value,
    ) -> Variables<'v> {
        let field = |path| text(request, path).to_owned();
        let own = Access {
            group: field("requestResource.group"),
            resource: field("requestResource.resource"),
            subresource: field("requestSubResource"),
            namespace: field("namespace"),
            name: field("name"),
            ..Access::default()
        };
        variables
            .value("authorizer", Value::authorizer(self))
            .value("authorizer.requestResource", Value::resource_check(self, own))
    }
}

impl fmt::Debug for Checks<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Checks").field(&self.identity.user).finish()
    }
}

impl cel::Authorizer for Checks<'_> {
    fn authorize(&self, access: &Access) -> Decision {
        let access = access.clone();
        let account = access
            .service_account
            .map(|(namespace, name)| Identity::service_account(&namespace, &name));
        let path = match access.path {
            Some(_) => Path::Other,
            None => Path::Resource(ResourcePath {
                group: access.group,
                version: "*".to_owned(),
                namespace: access.namespace,
                plural: access.resource,
                name: access.name,
                subresource: access.subresource,
                field_selector: access.field_selector,
                label_selector: access.label_selector,
                ..ResourcePath::default()
            }),
        };
        let decision = self.authorizer.decide(&Attributes {
            identity: account.as_ref().unwrap_or(self.identity),
            verb: &access.verb,
            path: &path,
            uri_path: access.path.as_deref().unwrap_or_default(),
        });
        Decision {
            allowed: decision.is_allowed(),
            reason: decision.reason().to_owned(),
            error: None,
        }
    }
}
