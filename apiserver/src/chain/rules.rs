//! Rules of an authorizer for one user, as `kubectl auth can-i --list` shows them.

/// What a user may do in a namespace. For people: an answer to one request comes from
/// [`Authorizer::allows`](super::Authorizer::allows).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    pub resources: Vec<ResourceRule>,
    pub paths: Vec<PathRule>,
    /// True if there are rules that these lists cannot say.
    pub incomplete: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceRule {
    pub verbs: Vec<String>,
    pub groups: Vec<String>,
    pub resources: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PathRule {
    pub verbs: Vec<String>,
    /// A last `*` stands for any rest.
    pub paths: Vec<String>,
}

fn owned(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

impl ResourceRule {
    pub fn new(verbs: &[&str], group: &str, resources: &[&str]) -> Self {
        Self { verbs: owned(verbs), groups: owned(&[group]), resources: owned(resources) }
    }
}

impl PathRule {
    pub fn new(verbs: &[&str], paths: &[&str]) -> Self {
        Self { verbs: owned(verbs), paths: owned(paths) }
    }
}
