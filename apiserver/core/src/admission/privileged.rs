//! `--allow-privileged=false`: no privileged containers in pods and pod templates, whoever asks.

use objects::fields::{at, flag, items};
use objects::validation::FieldError;
use resources::Status;
use resources::resource::CONTAINER_LISTS;
use serde_json::Value;

use super::Request;
use super::pod_security::TEMPLATES;

const HOST_PROCESS: &str = "securityContext.windowsOptions.hostProcess";

/// Unlike upstream, an update passes if it leaves the pod's spec as it is, so that an older object can lose its finalizers.
pub fn admit(request: &Request<'_>) -> Result<(), Status> {
    if !request.settings.refuses_privileged {
        return Ok(());
    }
    let Some(path) = spec_path(request) else { return Ok(()) };
    let Some(spec) = request.object.as_deref().and_then(|object| at(object, &path)) else {
        return Ok(());
    };
    let errors = faults(spec, &path);
    if errors.is_empty() || request.old.and_then(|old| at(old, &path)) == Some(spec) {
        return Ok(());
    }
    let row = request.resource;
    Err(Status::invalid(&row.group, &row.kind, &request.shown_name(), &errors))
}

fn spec_path(request: &Request<'_>) -> Option<String> {
    if request.is_any("", "pods") && matches!(request.subresource, "" | "ephemeralcontainers") {
        return Some("spec".to_owned());
    }
    let (.., template) = TEMPLATES.iter().find(|(group, plural, _)| request.is(group, plural))?;
    Some(format!("{template}.spec"))
}

fn faults(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    // Validation has refused a container that contradicts its pod.
    let mut has_host_process = flag(spec, HOST_PROCESS);
    for list in CONTAINER_LISTS {
        for (index, container) in items(spec, list).iter().enumerate() {
            has_host_process |= flag(container, HOST_PROCESS);
            if flag(container, "securityContext.privileged") {
                let field = format!("{path}.{list}[{index}].securityContext.privileged");
                errors.push(FieldError::forbidden(field, "disallowed by cluster policy"));
            }
        }
    }
    if has_host_process {
        let detail = "hostProcess containers are disallowed by cluster policy";
        errors.push(FieldError::forbidden(path, detail));
    }
    errors
}
