//! The default roles and bindings in their stored form: JSON with sorted keys. No word of the tables
//! needs escaping.

use super::table::{self, DefaultRoles, Role};
use crate::permission::rule::{GROUP, Rule};

pub const AUTOUPDATE: &str = "rbac.authorization.kubernetes.io/autoupdate";

pub struct Object {
    pub kind: &'static str,
    pub namespace: &'static str,
    pub name: String,
    /// The field `labels`.
    labels: String,
    /// The fields after the metadata, and the last brace.
    body: String,
}

impl Object {
    pub fn encode(&self, created: &str, uid: &str) -> String {
        let Self { kind, name, labels, body, .. } = self;
        let namespace = match self.namespace {
            "" => String::new(),
            namespace => format!(r#""namespace":"{namespace}","#),
        };
        let metadata = format!(
            r#""annotations":{{"{AUTOUPDATE}":"true"}},"creationTimestamp":"{created}",{labels},"name":"{name}",{namespace}"uid":"{uid}""#
        );
        format!(r#"{{"apiVersion":"{GROUP}/v1","kind":"{kind}","metadata":{{{metadata}}},{body}"#)
    }

    /// True if a stored object has these labels and this content, without parsing it.
    pub fn is_intact(&self, stored: &[u8]) -> bool {
        stored.ends_with(self.body.as_bytes())
            && str::from_utf8(stored).is_ok_and(|json| json.contains(&self.labels))
    }
}

pub fn all(which: DefaultRoles) -> Vec<Object> {
    let roles = table::read(which);
    let mut objects = Vec::new();
    for role in &roles {
        objects.push(role_object(role, &roles));
        objects.extend(role.bindings.iter().map(|line| binding_object(role, line)));
    }
    objects
}

/// The rules that a ClusterRole has by default.
pub fn default_rules(name: &str) -> Vec<Rule> {
    let roles = table::read(DefaultRoles::All);
    let named = roles.iter().filter(|role| role.name == name && role.namespace.is_empty());
    named.flat_map(|role| &role.rules).map(|line| parse_rule(line)).collect()
}

pub fn parse_rule(line: &str) -> Rule {
    let role = serde_json::from_str(&format!(r#"{{"rules":[{}]}}"#, rule_json(line)));
    Rule::of_role(&role.unwrap_or_default()).pop().unwrap_or_default()
}

fn rule_json(line: &str) -> String {
    let quoted = line.replace(',', r#"",""#);
    let mut lists = quoted.split(' ');
    let (verbs, second) = (lists.next().unwrap_or_default(), lists.next().unwrap_or_default());
    let Some(resources) = lists.next() else {
        return format!(r#"{{"nonResourceURLs":["{second}"],"verbs":["{verbs}"]}}"#);
    };
    let groups = format!(r#""{second}""#).replace(r#""core""#, r#""""#);
    let names = lists.next().map(|names| format!(r#""resourceNames":["{names}"],"#));
    let names = names.unwrap_or_default();
    format!(r#"{{"apiGroups":[{groups}],{names}"resources":["{resources}"],"verbs":["{verbs}"]}}"#)
}

fn aggregation_label(name: &str) -> String {
    format!(r#""{GROUP}/aggregate-to-{name}":"true""#)
}

fn labels(part_of: Option<&str>) -> String {
    let more = part_of.map(|name| format!(",{}", aggregation_label(name))).unwrap_or_default();
    format!(r#""labels":{{"kubernetes.io/bootstrapping":"rbac-defaults"{more}}}"#)
}

fn kinds(role: &Role) -> (&'static str, &'static str) {
    match role.namespace {
        "" => ("ClusterRole", "ClusterRoleBinding"),
        _ => ("Role", "RoleBinding"),
    }
}

fn role_object(role: &Role, roles: &[Role]) -> Object {
    let aggregation = role.aggregates.map(aggregation_label).map(|label| {
        format!(r#""aggregationRule":{{"clusterRoleSelectors":[{{"matchLabels":{{{label}}}}}]}},"#)
    });
    let rules: Vec<String> = table::rules_of(role, roles).into_iter().map(rule_json).collect();
    Object {
        kind: kinds(role).0,
        namespace: role.namespace,
        name: role.name.clone(),
        labels: labels(role.part_of),
        body: format!(r#"{}"rules":[{}]}}"#, aggregation.unwrap_or_default(), rules.join(",")),
    }
}

fn binding_object(role: &Role, line: &str) -> Object {
    let reference = |kind: &str, name: &str| {
        format!(r#"{{"apiGroup":"{GROUP}","kind":"{kind}","name":"{name}"}}"#)
    };
    let mut words = line.split(' ');
    let name = words.next().filter(|name| *name != "=").unwrap_or(&role.name);
    let subjects = words.filter_map(|word| word.split_once('=')).map(|(kind, name)| match kind {
        "user" => reference("User", name),
        "group" => reference("Group", name),
        _ => format!(r#"{{"kind":"ServiceAccount","name":"{name}","namespace":"kube-system"}}"#),
    });
    let subjects = match subjects.collect::<Vec<_>>().join(",") {
        none if none.is_empty() => none,
        subjects => format!(r#","subjects":[{subjects}]"#),
    };
    let (role_kind, kind) = kinds(role);
    Object {
        kind,
        namespace: role.namespace,
        name: name.to_owned(),
        labels: labels(None),
        body: format!(r#""roleRef":{}{subjects}}}"#, reference(role_kind, &role.name)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_objects_are_valid_and_as_the_write_path_stores_them() {
        let rows = resources::resource::builtin();
        for object in all(DefaultRoles::All) {
            let stored = object.encode("2026-01-01T00:00:00Z", "1");
            assert!(object.is_intact(stored.as_bytes()));
            let mut value = serde_json::from_str(&stored).expect(&stored);
            let row = rows.iter().find(|row| row.kind == object.kind).unwrap();
            objects::schema::lookup(GROUP, "v1", object.kind).unwrap().default(&mut value);
            row.strategy.default(&mut value);
            assert_eq!(row.validate(&value), [], "{stored}");
            assert_eq!(String::from_utf8(objects::object::encode(&value)).unwrap(), stored);
        }
    }
}
