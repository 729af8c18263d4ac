//! Parameters of policies: objects of any kind, read from the caches.

use std::sync::Arc;

use apiserver_core::cache::Entry;
use apiserver_core::registry::{ADMISSION_GROUP, Kind, Registry, Served, Write};
use cel::{Access, Authorizer as _};
use objects::fields::{at, same_at, text, text_or};
use objects::selector::LabelSelector;
use objects::validation::FieldError;
use resources::Status;
use serde_json::Value;

use super::Attempt;
use super::authorizer::Checks;
use super::policy::{Binding, Policy};
use super::view::versioned;

fn resolve<'s>(served: &'s Served, param_kind: &Value) -> Option<&'s Arc<Kind>> {
    served.kind_named(text(param_kind, "apiVersion"), text(param_kind, "kind"))
}

impl Attempt<'_> {
    /// The values of `params`, for one evaluation each. An error is the text of a denial.
    pub(super) async fn parameters(
        &self,
        policy: &Policy,
        binding: &Binding,
    ) -> Result<Vec<Value>, String> {
        let Some(param_kind) = &policy.param_kind else { return Ok(vec![Value::Null]) };
        // Looked up anew: a definition may have changed while earlier webhooks ran.
        let served = self.registry.served();
        let kind = resolve(&served, param_kind).ok_or_else(|| {
            format!(
                "'{}' denied request: failed to configure policy: failed to find resource \
                 referenced by paramKind: '{}, Kind={}'",
                policy.name,
                text(param_kind, "apiVersion"),
                text(param_kind, "kind")
            )
        })?;
        let Some(reference) = &binding.param_ref else { return Ok(vec![Value::Null]) };
        let fail = |cause: &str| binding.denial(&format!("failed to configure binding: {cause}"));
        let mut parameters = Vec::new();
        for entry in select(kind, reference, self.write.scope.namespace).map_err(fail)? {
            let object = entry.object().map_err(|damaged| fail(&damaged.to_string()))?;
            let object = kind.view(&versioned(&entry, object)).into_owned();
            let object = self.convert_custom(object, kind).await;
            parameters.push(object.map_err(|status| fail(&status.message))?);
        }
        Ok(parameters)
    }
}

fn select(
    kind: &Kind,
    reference: &Value,
    of_request: &str,
) -> Result<Vec<Arc<Entry>>, &'static str> {
    let namespace = match (kind.row.namespaced, text(reference, "namespace")) {
        (true, "") if of_request.is_empty() => {
            return Err("cannot use namespaced paramRef in policy binding that matches \
                        cluster-scoped resources");
        }
        (_, "") => of_request,
        (true, named) => named,
        (false, _) => {
            return Err("paramRef.namespace must not be provided for a cluster-scoped `paramKind`");
        }
    };
    let found = match text(reference, "name") {
        "" => {
            let selector = LabelSelector::from_object(at(reference, "selector"))
                .map_err(|_| "paramRef.selector is invalid")?;
            let mut all = kind.cached_in(namespace);
            all.retain(|entry| entry.is_lost() || selector.matches(|key| entry.label(key)));
            all
        }
        name => kind.cache.get(&kind.suffix(namespace, name)).into_iter().collect(),
    };
    if found.is_empty() && text(reference, "parameterNotFoundAction") == "Deny" {
        return Err("no params found for policy binding with `Deny` parameterNotFoundAction");
    }
    Ok(found)
}

/// Refuses a policy or binding whose author may not read its parameters: its messages could quote them.
pub fn check_access(registry: &Registry, write: &Write<'_>, object: &Value) -> Result<(), Status> {
    let row = &write.scope.kind.row;
    let (field, param_kind, objects) = match row.plural.strip_suffix("policybindings") {
        None => (
            "spec.paramKind",
            object["spec"]["paramKind"].clone(),
            "all objects of the referenced paramKind",
        ),
        Some(prefix) => {
            let name = text(object, "spec.policyName");
            let policy =
                registry.cached(ADMISSION_GROUP, &format!("{prefix}policies"), "", name)?;
            (
                "spec.paramRef",
                policy.unwrap_or_default()["spec"]["paramKind"].clone(),
                "the object referenced by paramRef",
            )
        }
    };
    let is_unchanged = write.old.is_some_and(|old| {
        at(object, field) == at(old, field) && same_at(object, old, "spec.policyName")
    });
    let Some(reference) = at(object, field).filter(|_| !is_unchanged) else { return Ok(()) };
    // A kind that is not known yet may turn out to be any resource.
    let served = registry.served();
    let known = resolve(&served, &param_kind).map(|kind| (&*kind.row.group, &*kind.row.plural));
    let api_version = text_or(&param_kind, "apiVersion", "*/*");
    let (group, resource) =
        known.unwrap_or((api_version.split_once('/').map_or("", |(group, _)| group), "*"));
    let access = Access {
        verb: "get".to_owned(),
        group: group.to_owned(),
        resource: resource.to_owned(),
        namespace: text(reference, "namespace").to_owned(),
        name: text(reference, "name").to_owned(),
        ..Access::default()
    };
    let identity = write.scope.identity;
    let checks = Checks { authorizer: &*registry.authorizer, identity };
    if checks.authorize(&access).allowed {
        return Ok(());
    }
    let detail = format!("user {:?} must have \"get\" permission on {objects}", identity.user);
    let errors = [FieldError::forbidden(field, detail)];
    Err(Status::invalid(ADMISSION_GROUP, &row.kind, text(object, "metadata.name"), &errors))
}
