//! Reader of the tables of default roles. Their syntax is at the top of each.

use std::borrow::Cow;

const UPSTREAM: &str = include_str!("upstream.txt");
const CORACLE: &str = include_str!("coracle.txt");

/// The default roles that a server maintains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DefaultRoles {
    Upstream,
    /// Also those that Coracle's own components need.
    All,
}

type Line = Cow<'static, str>;

#[derive(Default)]
pub struct Role {
    /// Empty for a ClusterRole.
    pub namespace: &'static str,
    pub name: String,
    pub aggregates: Option<&'static str>,
    pub part_of: Option<&'static str>,
    pub rules: Vec<Line>,
    /// Each a name and subjects.
    pub bindings: Vec<Line>,
}

pub fn read(which: DefaultRoles) -> Vec<Role> {
    let own = if which == DefaultRoles::All { CORACLE } else { "" };
    let (mut roles, mut current) = (Vec::<Role>::new(), 0);
    for line in UPSTREAM.lines().chain(own.lines()).map(str::trim_ascii) {
        match line.split_once(' ') {
            None | Some(("#", _)) => {}
            Some(("role", name)) => current = open(&mut roles, name),
            Some(("controller", name)) => {
                current = roles.len();
                roles.push(of_controller(&roles, name));
            }
            Some(("+aggregates", name)) => roles[current].aggregates = Some(name),
            Some(("+part-of", name)) => roles[current].part_of = Some(name),
            Some(("+bind", binding)) => roles[current].bindings.push(binding.into()),
            Some(_) => roles[current].rules.push(line.into()),
        }
    }
    roles
}

/// The position of a role, which is added if it is new.
fn open(roles: &mut Vec<Role>, name: &'static str) -> usize {
    let (namespace, name) = name.split_once('/').unwrap_or(("", name));
    let known = roles.iter().position(|role| role.name == name && role.namespace == namespace);
    known.unwrap_or_else(|| {
        roles.push(Role { namespace, name: name.to_owned(), ..Role::default() });
        roles.len() - 1
    })
}

/// A role with which a controller may patch what upstream's role lets it update.
fn of_controller(roles: &[Role], name: &str) -> Role {
    let upstream = format!("system:controller:{name}");
    let rules = roles.iter().filter(|role| role.name == upstream).flat_map(|role| &role.rules);
    let updates = rules.filter_map(|rule| rule.split_once(' ')).filter(|(verbs, target)| {
        verbs.contains("update") && !verbs.contains("patch") && !target.ends_with("/finalizers")
    });
    Role {
        name: format!("coracle:controller:{name}"),
        rules: updates.map(|(_, target)| format!("patch {target}").into()).collect(),
        bindings: vec![format!("= account={name}").into()],
        ..Role::default()
    }
}

/// A role's rules. Those of an aggregate are as the controller would gather them, which so has nothing
/// to write at the first start.
pub fn rules_of<'a>(role: &'a Role, roles: &'a [Role]) -> Vec<&'a str> {
    if role.aggregates.is_none() {
        return role.rules.iter().map(|rule| &**rule).collect();
    }
    let mut rules = Vec::new();
    let parts = roles.iter().filter(|part| part.part_of == role.aggregates);
    for rule in parts.flat_map(|part| rules_of(part, roles)) {
        if !rules.contains(&rule) {
            rules.push(rule);
        }
    }
    rules
}
