//! Sets of fields, as trees of path elements.

use std::cmp::Ordering;
use std::slice;

use super::element::Element;

/// A set of fields. A field may be in it without those below it, and they without the field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Set<'a> {
    /// Sorted by element. Each is in the set, or has something below it that is.
    nodes: Vec<Node<'a>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node<'a> {
    pub element: Element<'a>,
    /// True if the field itself is in the set.
    pub owned: bool,
    pub below: Set<'a>,
}

impl<'a> Node<'a> {
    pub fn new(element: Element<'a>, owned: bool, below: Set<'a>) -> Self {
        Self { element, owned, below }
    }

    fn is_empty(&self) -> bool {
        !self.owned && self.below.is_empty()
    }
}

impl<'a> Set<'a> {
    /// The set of these nodes, in any order. Empty ones are left out, equal ones united.
    pub fn of(mut nodes: Vec<Node<'a>>) -> Self {
        nodes.retain(|node| !node.is_empty());
        if !nodes.is_sorted_by(|a, b| a.element < b.element) {
            nodes.sort_by(|a, b| a.element.cmp(&b.element));
            nodes.dedup_by(|next, node| {
                let is_equal = next.element == node.element;
                if is_equal {
                    node.owned |= next.owned;
                    node.below.unite(std::mem::take(&mut next.below));
                }
                is_equal
            });
        }
        Self { nodes }
    }

    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    pub fn nodes(&self) -> slice::Iter<'_, Node<'a>> {
        self.nodes.iter()
    }

    pub fn node(&self, element: &Element<'_>) -> Option<&Node<'a>> {
        let at = self.nodes.binary_search_by(|node| compare(&node.element, element)).ok()?;
        Some(&self.nodes[at])
    }

    /// Changes each node; those that are empty afterwards go.
    pub fn change(&mut self, mut change: impl FnMut(&mut Node<'a>)) {
        self.nodes.retain_mut(|node| {
            change(node);
            !node.is_empty()
        });
    }

    pub fn unite(&mut self, other: Set<'a>) {
        if self.nodes.is_empty() {
            *self = other;
        } else if !other.nodes.is_empty() {
            let mut nodes = std::mem::take(&mut self.nodes);
            nodes.extend(other.nodes);
            *self = Self::of(nodes);
        }
    }

    /// Removes the fields of `other`, but not those below them.
    pub fn subtract(&mut self, other: &Set<'_>) {
        self.with_each(other, |node, same| {
            node.owned &= !same.owned;
            node.below.subtract(&same.below);
        });
    }

    /// Removes the fields of `other` and all below them.
    pub fn subtract_whole(&mut self, other: &Set<'_>) {
        self.with_each(other, |node, same| {
            if same.owned {
                node.owned = false;
                node.below = Set::default();
            } else {
                node.below.subtract_whole(&same.below);
            }
        });
    }

    /// The fields that are in both.
    pub fn intersection(&self, other: &Set<'_>) -> Self {
        let mut nodes = Vec::new();
        let mut others = other.nodes.iter().peekable();
        for node in &self.nodes {
            while others.next_if(|other| compare(&other.element, &node.element).is_lt()).is_some() {
            }
            let same = others.next_if(|other| compare(&other.element, &node.element).is_eq());
            let Some(same) = same else { continue };
            let below = node.below.intersection(&same.below);
            let owned = node.owned && same.owned;
            if owned || !below.is_empty() {
                nodes.push(Node::new(node.element.clone(), owned, below));
            }
        }
        Self { nodes }
    }

    /// Changes the nodes that `other` has too.
    fn with_each<'o>(&mut self, other: &Set<'o>, mut change: impl FnMut(&mut Node<'a>, &Node<'o>)) {
        if other.nodes.is_empty() {
            return;
        }
        let mut others = other.nodes.iter().peekable();
        self.change(|node| {
            while others.next_if(|other| compare(&other.element, &node.element).is_lt()).is_some() {
            }
            let same = others.next_if(|other| compare(&other.element, &node.element).is_eq());
            if let Some(same) = same {
                change(node, same);
            }
        });
    }

    /// True if the field at a path of field names is in the set.
    pub fn has(&self, path: &[&str]) -> bool {
        let Some((name, rest)) = path.split_first() else { return false };
        let node = self.node(&Element::field(name));
        node.is_some_and(|node| if rest.is_empty() { node.owned } else { node.below.has(rest) })
    }

    /// Removes the field at a path of field names, and all below it.
    pub fn remove(&mut self, path: &[&str]) {
        let Some((name, rest)) = path.split_first() else { return };
        self.change(|node| {
            if node.element != Element::field(name) {
            } else if rest.is_empty() {
                node.owned = false;
                node.below = Set::default();
            } else {
                node.below.remove(rest);
            }
        });
    }

    /// Texts of the paths in the set (`.spec.containers[name="web"].image`). As upstream, the fields
    /// of a level come before what is below them.
    pub fn paths(&self) -> Vec<String> {
        let mut paths = Vec::new();
        self.add_paths("", &mut paths);
        paths
    }

    fn add_paths(&self, prefix: &str, paths: &mut Vec<String>) {
        let path = |node: &Node<'_>| format!("{prefix}{}", node.element);
        paths.extend(self.nodes.iter().filter(|node| node.owned).map(path));
        for node in self.nodes.iter().filter(|node| !node.below.is_empty()) {
            node.below.add_paths(&path(node), paths);
        }
    }
}

/// Compares elements that live differently long.
fn compare(a: &Element<'_>, b: &Element<'_>) -> Ordering {
    a.cmp(b)
}
