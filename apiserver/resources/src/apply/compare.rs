//! Differences between two values, as field sets.

use serde_json::{Map, Value};

use super::MAX_DEPTH;
use super::element::{Element, is_same};
use super::item::identify;
use super::set::{Node, Set};
use super::shape::{Content, Form, Identity, Shape, items, member};

/// Fields that differ between an old and a new value. A field can be in both sets: an item that was
/// twice in a list and now is there once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Difference<'a> {
    /// Added or changed.
    pub written: Set<'a>,
    pub removed: Set<'a>,
}

impl Difference<'_> {
    pub fn is_empty(&self) -> bool {
        self.written.is_empty() && self.removed.is_empty()
    }
}

/// Compares two objects of one shape. Values are compared as they stand: `"1"` and `"1.0"` differ,
/// whatever they mean.
pub fn compare<'a>(shape: Shape<'a>, old: &'a Value, new: &'a Value) -> Difference<'a> {
    compare_values(shape, Some(old), Some(new), 0).1
}

/// Change of a field itself, apart from what is below it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    None,
    Written,
    Removed,
}

/// Compares two values, one of which may be absent. Returns the change of the field that has them,
/// and the differences below it.
fn compare_values<'a>(
    shape: Shape<'a>,
    old: Option<&'a Value>,
    new: Option<&'a Value>,
    depth: usize,
) -> (Change, Difference<'a>) {
    let shape = if depth == MAX_DEPTH { Shape::Unknown { atomic: true } } else { shape };
    let (before, after) = (shape.form(old), shape.form(new));
    let mut nodes = Nodes::default();
    let change = if new.is_none() {
        nodes.compare(before, old, new, depth)
    } else if old.is_none() || before.is_leaf() == after.is_leaf() {
        nodes.compare(after, old, new, depth)
    } else {
        // An object has become something else, or the other way round.
        nodes.compare(before, old, new, depth);
        nodes.compare(after, old, new, depth);
        Change::Written
    };
    (change, nodes.into_difference())
}

fn compare_leaves(old: Option<&Value>, new: Option<&Value>) -> Change {
    match (old, new) {
        (None, _) => Change::Written,
        (_, None) => Change::Removed,
        (Some(old), Some(new)) if is_same(old, new) => Change::None,
        _ => Change::Written,
    }
}

/// The differences within one value.
#[derive(Default)]
struct Nodes<'a> {
    written: Vec<Node<'a>>,
    removed: Vec<Node<'a>>,
}

impl<'a> Nodes<'a> {
    fn into_difference(self) -> Difference<'a> {
        Difference { written: Set::of(self.written), removed: Set::of(self.removed) }
    }

    fn add(&mut self, element: Element<'a>, change: Change, below: Difference<'a>) {
        let is_removed = change == Change::Removed;
        if is_removed || !below.removed.is_empty() {
            self.removed.push(Node::new(element.clone(), is_removed, below.removed));
        }
        let is_written = change == Change::Written;
        if is_written || !below.written.is_empty() {
            self.written.push(Node::new(element, is_written, below.written));
        }
    }

    fn compare(
        &mut self,
        form: Form<'a>,
        old: Option<&'a Value>,
        new: Option<&'a Value>,
        depth: usize,
    ) -> Change {
        // As upstream, null and empty are told apart only where there is nothing else to compare.
        let is_empty = match form {
            Form::Leaf => true,
            Form::Object(content) => {
                let (old, new) = (members(old), members(new));
                self.compare_members(content, old, new, depth);
                old.is_none() && new.is_none()
            }
            Form::List(content, identity) => {
                let (old, new) = (list(old), list(new));
                if old != new {
                    self.compare_items((content, identity), old, new, depth);
                }
                old.is_empty() && new.is_empty()
            }
        };
        match (old, new) {
            _ if is_empty => compare_leaves(old, new),
            (None, _) => Change::Written,
            (_, None) => Change::Removed,
            _ => Change::None,
        }
    }

    fn compare_members(
        &mut self,
        content: &'a dyn Content,
        old: Option<&'a Map<String, Value>>,
        new: Option<&'a Map<String, Value>>,
        depth: usize,
    ) {
        for (name, before) in old.into_iter().flatten() {
            let after = new.and_then(|new| new.get(name));
            self.compare_member(content, name, Some(before), after, depth);
        }
        for (name, after) in new.into_iter().flatten() {
            if old.is_none_or(|old| !old.contains_key(name)) {
                self.compare_member(content, name, None, Some(after), depth);
            }
        }
    }

    fn compare_member(
        &mut self,
        content: &'a dyn Content,
        name: &'a str,
        old: Option<&'a Value>,
        new: Option<&'a Value>,
        depth: usize,
    ) {
        if old == new {
            return;
        }
        let (change, below) = compare_values(member(content, name), old, new, depth + 1);
        self.add(Element::field(name), change, below);
    }

    /// Compares lists by the identity of their items. Items that are there several times count as
    /// one, without anything below it.
    fn compare_items(
        &mut self,
        (content, identity): (&'a dyn Content, Identity<'a>),
        old: &'a [Value],
        new: &'a [Value],
        depth: usize,
    ) {
        let shape = items(content);
        let sorted = |list: &'a [Value]| {
            let identified = list.iter().filter_map(|item| {
                let element = identify(content, identity, item).ok()?;
                Some((element, item))
            });
            let mut identified: Vec<_> = identified.collect();
            identified.sort_by(|(a, _), (b, _)| a.cmp(b));
            identified
        };
        let (old, new) = (sorted(old), sorted(new));
        let (mut old, mut new) = (&old[..], &new[..]);
        while let Some(element) = first(old, new) {
            let (before, after) = (take_equal(&mut old, &element), take_equal(&mut new, &element));
            let mut compare = |old: Option<&Item<'a>>, new: Option<&Item<'a>>| {
                let (old, new) = (old.map(|(_, item)| *item), new.map(|(_, item)| *item));
                let (change, below) = compare_values(shape, old, new, depth + 1);
                self.add(element.clone(), change, below);
            };
            match (before, after) {
                ([] | [_], [] | [_]) => compare(before.first(), after.first()),
                ([], _) => self.add(element, Change::Written, Difference::default()),
                (_, []) => self.add(element, Change::Removed, Difference::default()),
                ([before], _) => {
                    compare(Some(before), None);
                    self.add(element, Change::Written, Difference::default());
                }
                (_, [after]) => {
                    compare(None, Some(after));
                    self.add(element, Change::Removed, Difference::default());
                }
                (before, after) => {
                    if before != after {
                        self.add(element, Change::Written, Difference::default());
                    }
                }
            }
        }
    }
}

type Item<'a> = (Element<'a>, &'a Value);

/// The lower of the first elements.
fn first<'a>(old: &[Item<'a>], new: &[Item<'a>]) -> Option<Element<'a>> {
    let firsts = [old.first(), new.first()].into_iter().flatten();
    firsts.map(|(element, _)| element).min().cloned()
}

/// Takes the items with this element from the start of a sorted list.
fn take_equal<'i, 'a>(items: &mut &'i [Item<'a>], element: &Element<'a>) -> &'i [Item<'a>] {
    let length = items.iter().take_while(|(found, _)| found == element).count();
    let (equal, rest) = items.split_at(length);
    *items = rest;
    equal
}

/// The members of an object that has any.
fn members(value: Option<&Value>) -> Option<&Map<String, Value>> {
    value.and_then(Value::as_object).filter(|members| !members.is_empty())
}

fn list(value: Option<&Value>) -> &[Value] {
    value.and_then(Value::as_array).map_or(&[], Vec::as_slice)
}
