//! Validation of a pod's names: its own, those in its `/etc/hosts`, and how it looks up others.

use serde_json::Value;

use super::paths::indexed;
use crate::resource::checks;
use objects::fields::{at, flag, has, items, text};
use objects::validation::{FieldError, ip, names, values};

const MAX_NAMESERVERS: usize = 3;
const MAX_SEARCHES: usize = 32;
const MAX_SEARCH_LETTERS: usize = 2048;
/// The longest name that Linux gives a host.
const MAX_HOSTNAME_BYTES: usize = 64;

/// Validates `hostAliases` of the spec at `path`.
pub(super) fn validate_aliases(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (alias, here) in values::each(spec, "hostAliases", path) {
        errors.extend(values::form(format!("{here}.ip"), text(alias, "ip"), ip::address));
        for (index, name) in items(alias, "hostnames").iter().enumerate() {
            let name = name.as_str().unwrap_or_default();
            let path = indexed(&here, "hostnames", index);
            errors.extend(values::form(path, name, names::dns1123_subdomain));
        }
    }
    errors
}

/// Validates `hostnameOverride` of the spec at `path`.
pub(super) fn validate_hostname(spec: &Value, path: &str) -> Vec<FieldError> {
    if !has(spec, "hostnameOverride") {
        return Vec::new();
    }
    let name = text(spec, "hostnameOverride");
    let path = format!("{path}.hostnameOverride");
    let mut errors = Vec::new();
    for field in ["setHostnameAsFQDN", "hostNetwork"].into_iter().filter(|field| flag(spec, field))
    {
        let detail = format!("may not be specified when {field} is true");
        errors.push(FieldError::forbidden(&path, detail));
    }
    errors.extend(checks::max_bytes(&path, name, MAX_HOSTNAME_BYTES));
    errors.extend(values::form(path, name, names::dns1123_subdomain));
    errors
}

/// Validates `dnsConfig` of the spec at `path`.
pub(super) fn validate_dns(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let path = format!("{path}.dnsConfig");
    let servers = items(spec, "dnsConfig.nameservers");
    if text(spec, "dnsPolicy") == "None" {
        if !has(spec, "dnsConfig") {
            let detail = "must provide `dnsConfig` when `dnsPolicy` is None";
            return vec![FieldError::required(path, detail)];
        }
        if servers.is_empty() {
            let detail = "must provide at least one DNS nameserver when `dnsPolicy` is None";
            return vec![FieldError::required(format!("{path}.nameservers"), detail)];
        }
    }
    if servers.len() > MAX_NAMESERVERS {
        let detail = format!("must not have more than {MAX_NAMESERVERS} nameservers");
        let path = format!("{path}.nameservers");
        errors.push(FieldError::invalid(path, servers.to_vec(), detail));
    }
    for (index, server) in servers.iter().enumerate() {
        let path = indexed(&path, "nameservers", index);
        errors.extend(values::form(path, server.as_str().unwrap_or_default(), ip::address));
    }
    errors.extend(validate_searches(spec, &path));
    for (index, option) in items(spec, "dnsConfig.options").iter().enumerate() {
        if text(option, "name").is_empty() {
            let path = indexed(&path, "options", index);
            errors.push(FieldError::required(path, "must not be empty"));
        }
    }
    errors
}

fn validate_searches(spec: &Value, path: &str) -> Vec<FieldError> {
    let Some(searches) = at(spec, "dnsConfig.searches") else { return Vec::new() };
    let names: Vec<&str> = items(searches, "").iter().filter_map(Value::as_str).collect();
    let invalid =
        |detail| FieldError::invalid(format!("{path}.searches"), searches.clone(), detail);
    let mut errors = Vec::new();
    if names.len() > MAX_SEARCHES {
        errors.push(invalid(format!("must not have more than {MAX_SEARCHES} search paths")));
    }
    if names.join(" ").len() > MAX_SEARCH_LETTERS {
        errors.push(invalid(format!(
            "must not have more than {MAX_SEARCH_LETTERS} characters (including spaces) in the \
             search list"
        )));
    }
    for (index, name) in names.into_iter().enumerate().filter(|(_, name)| *name != ".") {
        // A trailing dot marks an absolute name.
        let bare = name.strip_suffix('.').unwrap_or(name);
        let path = indexed(path, "searches", index);
        errors.extend(values::form(path, bare, names::search_domain));
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn resolvers() {
        let check = |config: Value| {
            aggregate(&validate_dns(&json!({"dnsConfig": config}), "s")).replace("s.dnsConfig", "d")
        };
        let config = json!({"nameservers": ["10.0.0.1"], "searches": ["a.b.", ".", "_x.y"]});
        assert_eq!(check(config), "[]");
        assert_eq!(
            check(json!({"nameservers": ["1.1.1.1", "1.1.1.2", "1.1.1.3", "nope"]})),
            "[d.nameservers: Invalid value: [\"1.1.1.1\",\"1.1.1.2\",\"1.1.1.3\",\"nope\"]: must \
             not have more than 3 nameservers, d.nameservers[3]: Invalid value: \"nope\": must be a \
             valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)]"
        );
        assert_eq!(
            check(json!({"options": [{}]})),
            "d.options[0]: Required value: must not be empty"
        );
        assert_eq!(
            aggregate(&validate_dns(&json!({"dnsPolicy": "None"}), "s")),
            "s.dnsConfig: Required value: must provide `dnsConfig` when `dnsPolicy` is None"
        );
    }

    #[test]
    fn names() {
        let hosts = json!({"hostAliases": [{"ip": "1.2.3", "hostnames": ["a b"]}]});
        assert_eq!(validate_aliases(&hosts, "s").len(), 2);
        let check = |spec: Value| aggregate(&validate_hostname(&spec, "s"));
        assert_eq!(check(json!({"hostnameOverride": "web.example.com"})), "[]");
        assert_eq!(
            check(json!({"hostnameOverride": "web", "hostNetwork": true})),
            "s.hostnameOverride: Forbidden: may not be specified when hostNetwork is true"
        );
    }
}
