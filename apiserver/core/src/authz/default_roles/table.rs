//! Reader of the tables of default roles. Their syntax is at the top of [`kubernetes::DEFAULT_ROLES`].

const CORACLE: &str = include_str!("coracle.txt");

/// The default roles that a server maintains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DefaultRoles {
    Upstream,
    /// Also those that Coracle's own components need.
    All,
}

#[derive(Default)]
pub struct Role {
    /// Empty for a ClusterRole.
    pub namespace: &'static str,
    pub name: String,
    pub aggregates: Option<&'static str>,
    pub part_of: Option<&'static str>,
    pub rules: Vec<&'static str>,
    /// Each a name and subjects.
    pub bindings: Vec<&'static str>,
}

pub fn read(which: DefaultRoles) -> Vec<Role> {
    let own = if which == DefaultRoles::All { CORACLE } else { "" };
    let (mut roles, mut current) = (Vec::<Role>::new(), 0);
    for line in kubernetes::DEFAULT_ROLES.lines().chain(own.lines()).map(str::trim_ascii) {
        match line.split_once(' ') {
            None | Some(("#", _)) => {}
            Some(("role", name)) => current = open(&mut roles, name),
            Some(("+aggregates", name)) => roles[current].aggregates = Some(name),
            Some(("+part-of", name)) => roles[current].part_of = Some(name),
            Some(("+bind", binding)) => roles[current].bindings.push(binding),
            Some(_) => roles[current].rules.push(line),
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

/// A role's rules. Those of an aggregate are as the controller would gather them, which so has nothing
/// to write at the first start.
pub fn rules_of<'a>(role: &'a Role, roles: &'a [Role]) -> Vec<&'a str> {
    if role.aggregates.is_none() {
        return role.rules.clone();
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
