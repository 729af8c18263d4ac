//! The set of all fields that an object names.

use std::cmp::Ordering;

use serde_json::Value;

use super::MAX_DEPTH;
use super::element::Element;
use super::item::identify;
use super::set::{Node, Set};
use super::shape::{Content, Form, Identity, Shape, items, member};

/// The fields of an object: values that are owned as a whole, empty objects and nulls, list items,
/// and the entries of maps. Declared fields that only hold others are not in it.
pub fn field_set<'a>(shape: Shape<'a>, object: &'a Value) -> Set<'a> {
    below(shape, object, 0).1
}

/// The fields below a value, and whether the value itself is one.
fn below<'a>(shape: Shape<'a>, value: &'a Value, depth: usize) -> (bool, Set<'a>) {
    let shape = if depth == MAX_DEPTH { Shape::Unknown { atomic: true } } else { shape };
    match (shape.form(Some(value)), value) {
        (Form::Leaf, _) => (true, Set::default()),
        (Form::Object(content), Value::Object(members)) => {
            let node = |(name, value): (&'a String, &'a Value)| {
                let (is_leaf, fields) = below(member(content, name), value, depth + 1);
                let is_empty = match value {
                    Value::Null => true,
                    Value::Object(members) => members.is_empty(),
                    _ => false,
                };
                let owned = is_leaf || is_empty || content.field(name).is_none();
                Node::new(Element::field(name), owned, fields)
            };
            (false, Set::of(members.iter().map(node).collect()))
        }
        (Form::List(content, identity), Value::Array(list)) => {
            (false, item_set(content, identity, list, depth))
        }
        _ => (false, Set::default()),
    }
}

fn item_set<'a>(
    content: &'a dyn Content,
    identity: Identity<'a>,
    list: &'a [Value],
    depth: usize,
) -> Set<'a> {
    let shape = items(content);
    let identified = list.iter().filter_map(|item| {
        let element = identify(content, identity, item).ok()?;
        Some((element, item))
    });
    let mut identified: Vec<_> = identified.collect();
    identified.sort_by(|(a, _), (b, _)| a.cmp(b));
    let nodes = identified.chunk_by(|(a, _), (b, _)| a.cmp(b) == Ordering::Equal).map(|equal| {
        let (element, item) = &equal[0];
        // Items that are there several times are owned as one.
        let fields = if equal.len() > 1 { Set::default() } else { below(shape, item, depth + 1).1 };
        Node::new(element.clone(), true, fields)
    });
    Set::of(nodes.collect())
}

impl<'a> Set<'a> {
    /// Adds the declared fields that have others below them.
    pub(super) fn add_parents(&mut self, shape: Shape<'_>) {
        let content = match shape {
            Shape::Object { content, .. } | Shape::List { content, .. } => content,
            Shape::Scalar(_) | Shape::Unknown { .. } => return,
        };
        self.change(|node| {
            if node.below.is_empty() {
                return;
            }
            let shape = match &node.element {
                Element::Field(name) => {
                    node.owned |= content.field(name).is_some();
                    member(content, name)
                }
                Element::Key(_) | Element::Value(_) | Element::Index(_) => items(content),
            };
            node.below.add_parents(shape);
        });
    }

    /// Fits a set to a schema that has changed since: what is owned as a whole now belongs to those
    /// who owned a part of it.
    pub(super) fn fit(&mut self, shape: Shape<'_>) {
        let content = match shape {
            Shape::Object { content, .. } | Shape::List { content, .. } => content,
            Shape::Scalar(_) | Shape::Unknown { .. } => return,
        };
        self.change(|node| {
            if node.below.is_empty() {
                return;
            }
            let shape = match &node.element {
                Element::Field(name) => member(content, name),
                Element::Key(_) | Element::Value(_) | Element::Index(_) => items(content),
            };
            let is_whole = match shape {
                Shape::Object { atomic, .. } => atomic,
                Shape::List { identity, .. } => matches!(identity, Identity::None),
                Shape::Scalar(_) | Shape::Unknown { .. } => false,
            };
            if is_whole {
                node.owned = true;
                node.below = Set::default();
            } else {
                node.below.fit(shape);
            }
        });
    }
}
