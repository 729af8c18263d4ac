//! Validation of what depends on the operating system of a pod.

use serde_json::Value;

use super::paths::every_container;
use objects::fields::{at, flag, has, text};
use objects::validation::{FieldError, names, values};

const SYSTEMS: [&str; 2] = ["linux", "windows"];
const SPEC_MAX_KIB: usize = 64;
const DOMAIN_MAX: usize = 256;
const USER_MAX: usize = 104;

/// Fields of a pod's security context that Windows does not have.
const POD_FIELDS: [&str; 11] = [
    "appArmorProfile",
    "seLinuxOptions",
    "seccompProfile",
    "fsGroup",
    "fsGroupChangePolicy",
    "sysctls",
    "runAsUser",
    "runAsGroup",
    "supplementalGroups",
    "supplementalGroupsPolicy",
    "seLinuxChangePolicy",
];

/// The same of a container.
const CONTAINER_FIELDS: [&str; 10] = [
    "appArmorProfile",
    "seLinuxOptions",
    "seccompProfile",
    "capabilities",
    "readOnlyRootFilesystem",
    "privileged",
    "allowPrivilegeEscalation",
    "procMount",
    "runAsUser",
    "runAsGroup",
];

/// Validates `os` of the spec at `path`, and that no field belongs to another system.
pub(super) fn validate_os(spec: &Value, path: &str) -> Vec<FieldError> {
    if !has(spec, "os") {
        return Vec::new();
    }
    let forbid = |holder: &Value, fields: &[&str], path: &str, detail: &str| -> Vec<FieldError> {
        let given = fields.iter().filter(|field| has(holder, field));
        given.map(|field| FieldError::forbidden(format!("{path}.{field}"), detail)).collect()
    };
    let (of_pod, of_container, detail): (&[&str], &[&str], &str) = match text(spec, "os.name") {
        "" => return vec![FieldError::required(format!("{path}.os.name"), "")],
        "linux" => {
            let options = &["windowsOptions"];
            (options, options, "windows options cannot be set for a linux pod")
        }
        "windows" => (&POD_FIELDS, &CONTAINER_FIELDS, "cannot be set for a windows pod"),
        other => return vec![FieldError::not_supported(format!("{path}.os"), other, &SYSTEMS)],
    };
    let none = Value::Null;
    let context = |holder| at(holder, "securityContext").unwrap_or(&none);
    let mut errors = forbid(context(spec), of_pod, &format!("{path}.securityContext"), detail);
    if text(spec, "os.name") == "windows" {
        let shared = ["hostUsers", "hostPID", "hostIPC", "shareProcessNamespace"];
        errors.extend(forbid(spec, &shared, path, detail));
    }
    for (path, container) in every_container(spec, path) {
        let path = format!("{path}.securityContext");
        errors.extend(forbid(context(container), of_container, &path, detail));
    }
    errors
}

/// Containers that run as processes of the node do not mix with others, and use its network.
pub(super) fn validate_host_processes(spec: &Value, path: &str) -> Vec<FieldError> {
    const FIELD: &str = "securityContext.windowsOptions.hostProcess";
    let of_pod = at(spec, FIELD).and_then(Value::as_bool);
    let mut errors = Vec::new();
    let (mut all, mut on_host) = (0, 0);
    for (path, container) in every_container(spec, path) {
        let own = at(container, FIELD).and_then(Value::as_bool);
        if let (Some(of_pod), Some(own)) = (of_pod, own)
            && of_pod != own
        {
            let detail = format!(
                "pod hostProcess value must be identical if both are specified, was {of_pod}"
            );
            errors.push(FieldError::invalid(format!("{path}.{FIELD}"), own, detail));
        }
        all += 1;
        on_host += usize::from(own.or(of_pod) == Some(true));
    }
    if on_host == 0 {
        return errors;
    }
    if on_host != all {
        let detail = "If pod contains any hostProcess containers then all containers must be \
                      HostProcess containers";
        errors.push(FieldError::invalid(path, "", detail));
    }
    if !flag(spec, "hostNetwork") {
        let detail = "hostNetwork must be true if pod contains any hostProcess containers";
        errors.push(FieldError::invalid(format!("{path}.hostNetwork"), false, detail));
    }
    errors
}

/// Validates `windowsOptions` of the security context at `path`.
pub(super) fn validate_options(context: &Value, path: &str) -> Vec<FieldError> {
    let Some(options) = at(context, "windowsOptions") else { return Vec::new() };
    let path = format!("{path}.windowsOptions");
    let given = |field: &str| Some((format!("{path}.{field}"), at(options, field)?.as_str()?));
    let mut errors = Vec::new();
    if let Some((path, name)) = given("gmsaCredentialSpecName") {
        errors.extend(values::form(path, name, names::dns1123_subdomain));
    }
    if let Some((path, spec)) = given("gmsaCredentialSpec") {
        let detail = match spec.len() {
            0 => Some("gmsaCredentialSpec cannot be an empty string".to_owned()),
            length if length > SPEC_MAX_KIB * 1024 => {
                Some(format!("gmsaCredentialSpec size must be under {SPEC_MAX_KIB} KiB"))
            }
            _ => None,
        };
        errors.extend(detail.map(|detail| FieldError::invalid(path, spec, detail)));
    }
    if let Some((path, name)) = given("runAsUserName") {
        errors.extend(FieldError::each(&path, name, user_faults(name)));
    }
    errors
}

/// Faults of a user's name, which may have a domain: `DOMAIN\user`.
fn user_faults(name: &str) -> Vec<String> {
    let fault = |text: &str| vec![format!("runAsUserName {text}")];
    let parts: Vec<&str> = name.split('\\').collect();
    let (domain, user) = match parts.as_slice() {
        _ if name.is_empty() => return fault("cannot be an empty string"),
        _ if name.chars().any(|letter| letter.is_ascii_control()) => {
            return fault("cannot contain control characters");
        }
        [user] => (None, *user),
        [domain, user] => (Some(*domain), *user),
        _ => return fault("cannot contain more than one backslash"),
    };
    let mut faults = Vec::new();
    if let Some(domain) = domain {
        if domain.len() >= DOMAIN_MAX {
            faults.push(format!("Domain length must be under {DOMAIN_MAX} characters"));
        }
        if !is_net_bios(domain) && !is_dns(domain) {
            faults.push("Domain doesn't match the NetBios nor the DNS format".to_owned());
        }
    }
    if user.is_empty() {
        faults.push("User cannot be empty".to_owned());
    } else if user.len() > USER_MAX {
        faults.push(format!("User length must not be longer than {USER_MAX} characters"));
    }
    if !user.is_empty() && user.bytes().all(|byte| matches!(byte, b'.' | b' ')) {
        faults.push("User cannot contain only periods or spaces".to_owned());
    }
    if user
        .contains(['"', '/', '\\', ':', ';', '|', '=', ',', '+', '*', '?', '<', '>', '@', '[', ']'])
    {
        faults.push("User cannot contain the following characters: \"/\\:;|=,+*?<>@[]".to_owned());
    }
    faults.into_iter().map(|fault| format!("runAsUserName's {fault}")).collect()
}

fn is_net_bios(domain: &str) -> bool {
    (1..=15).contains(&domain.chars().count())
        && !domain.starts_with('.')
        && !domain.contains(['\\', '/', ':', '*', '?', '"', '<', '>', '|'])
}

fn is_dns(domain: &str) -> bool {
    domain.split('.').all(|label| names::dns1123_label(&label.to_ascii_lowercase()).is_empty())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn fields_fit_the_system() {
        for (spec, wanted) in [
            (json!({"os": {"name": "linux"}, "hostPID": true}), "[]"),
            (
                json!({"os": {"name": "windows"}, "hostPID": true, "securityContext": {"runAsUser": 1}}),
                "[s.securityContext.runAsUser: Forbidden: cannot be set for a windows pod, \
                 s.hostPID: Forbidden: cannot be set for a windows pod]",
            ),
            (
                json!({"os": {"name": "linux"}, "containers": [{"securityContext": {"windowsOptions": {}}}]}),
                "s.containers[0].securityContext.windowsOptions: Forbidden: windows options cannot \
                 be set for a linux pod",
            ),
            (
                json!({"os": {"name": "plan9"}}),
                "s.os: Unsupported value: \"plan9\": supported values: \"linux\", \"windows\"",
            ),
        ] {
            assert_eq!(aggregate(&validate_os(&spec, "s")), wanted);
        }
    }

    #[test]
    fn processes_of_the_node_do_not_mix() {
        let own = |on_host: bool| json!({"securityContext": {"windowsOptions": {"hostProcess": on_host}}});
        let errors = |spec: Value| validate_host_processes(&spec, "s").len();
        assert_eq!(errors(json!({"hostNetwork": true, "containers": [own(true)]})), 0);
        assert_eq!(errors(json!({"containers": [own(true), own(false)]})), 2);
    }

    #[test]
    fn user_names() {
        for good in ["Administrator", r"NT AUTHORITY\System", r"corp.example.com\me"] {
            assert_eq!(user_faults(good), Vec::<String>::new(), "{good}");
        }
        for (bad, wanted) in [
            ("", "runAsUserName cannot be an empty string"),
            (r"a\b\c", "runAsUserName cannot contain more than one backslash"),
            ("..", "runAsUserName's User cannot contain only periods or spaces"),
            (r".x\me", "runAsUserName's Domain doesn't match the NetBios nor the DNS format"),
        ] {
            assert_eq!(user_faults(bad), [wanted], "{bad}");
        }
    }
}
