//! Merge of an applied configuration into an object, and removal of fields from it.

use std::collections::BTreeMap;

use serde_json::Value;

use super::MAX_DEPTH;
use super::element::Element;
use super::item::identify;
use super::set::Set;
use super::shape::{Content, Form, Identity, Shape, items, member};

/// Merges `config` into `object`. Nothing is removed; where both have a value that is owned as a
/// whole, that of `config` stays.
pub fn merge(shape: Shape<'_>, object: &mut Value, config: &Value) {
    merge_values(shape, object, config, 0);
}

fn merge_values(shape: Shape<'_>, live: &mut Value, config: &Value, depth: usize) {
    let shape = if depth == MAX_DEPTH { Shape::Unknown { atomic: true } } else { shape };
    match (shape.form(Some(config)), &mut *live, config) {
        // Null and what is empty name no member and no item.
        (Form::Object(_), Value::Object(live), Value::Null) if !live.is_empty() => {}
        (Form::List(..), Value::Array(live), Value::Null) if !live.is_empty() => {}
        (Form::Object(content), Value::Object(live), Value::Object(config)) if !live.is_empty() => {
            for (name, value) in config {
                match live.get_mut(name) {
                    Some(live) => merge_values(member(content, name), live, value, depth + 1),
                    None => {
                        live.insert(name.clone(), value.clone());
                    }
                }
            }
        }
        (Form::List(content, identity), Value::Array(live), Value::Array(config))
            if !live.is_empty() =>
        {
            let taken = std::mem::take(live);
            *live = merge_lists((content, identity), taken, config, depth);
        }
        _ => *live = config.clone(),
    }
}

/// Merges lists by the identity of their items. Those of `config` keep its order, the others their
/// place among them.
fn merge_lists(
    (content, identity): (&dyn Content, Identity<'_>),
    live: Vec<Value>,
    config: &[Value],
    depth: usize,
) -> Vec<Value> {
    let elements = config.iter().enumerate();
    let elements =
        elements.filter_map(|(index, item)| Some((identify(content, identity, item).ok()?, index)));
    let positions: BTreeMap<Element<'_>, usize> = elements.collect();

    // The live items that `config` has too, by their position there. One that is there several times
    // does not merge.
    let mut shared: Vec<Option<Value>> = vec![None; config.len()];
    let mut is_shared = vec![false; config.len()];
    let mut others = Vec::new();
    let mut order = Vec::with_capacity(live.len());
    for item in live {
        let element = identify(content, identity, &item).ok();
        let position = element.and_then(|element| positions.get(&element).copied());
        match position {
            Some(position) => {
                let is_first = !std::mem::replace(&mut is_shared[position], true);
                shared[position] = is_first.then_some(item);
            }
            None => others.push(item),
        }
        order.push(position);
    }

    let shape = items(content);
    let mut take = |position: usize| match shared[position].take() {
        Some(mut live) => {
            merge_values(shape, &mut live, &config[position], depth + 1);
            live
        }
        None => config[position].clone(),
    };
    let mut merged = Vec::with_capacity(order.len().max(config.len()));
    let mut others = others.into_iter();
    // Positions in the live list, in `config`, and of the next item in `config` that both have.
    let (mut at, mut next, mut next_shared) = (0, 0, 0);
    while at < order.len() || next < config.len() {
        while next_shared < config.len() && (next_shared < next || !is_shared[next_shared]) {
            next_shared += 1;
        }
        let is_left = next < config.len();
        let takes_next = match order.get(at) {
            Some(None) => {
                merged.extend(others.next());
                at += 1;
                false
            }
            Some(Some(position)) if *position == next => {
                at += 1;
                true
            }
            // In `config` another shared item comes first; this one is taken in its turn there.
            Some(Some(position))
                if is_left && next_shared < config.len() && next_shared != *position =>
            {
                at += 1;
                false
            }
            Some(Some(position)) => {
                at += usize::from(*position < next);
                is_left
            }
            None => true,
        };
        if takes_next {
            merged.push(take(next));
            next += 1;
        }
    }
    merged
}

/// Removes these fields from an object. An object or a list that has nothing left becomes null.
pub fn remove(shape: Shape<'_>, value: &mut Value, fields: &Set<'_>) {
    if fields.is_empty() {
        return;
    }
    match (shape.form(Some(value)), &mut *value) {
        (Form::Object(content), Value::Object(members)) => {
            for node in fields.nodes() {
                let Element::Field(name) = &node.element else { continue };
                if node.owned {
                    members.remove(&**name);
                } else if let Some(value) = members.get_mut(&**name) {
                    remove(member(content, name), value, &node.below);
                }
            }
            if members.is_empty() {
                *value = Value::Null;
            }
        }
        (Form::List(content, identity), Value::Array(list)) => {
            list.retain_mut(|item| {
                let element = identify(content, identity, item).ok();
                let below = match element.and_then(|element| fields.node(&element)) {
                    Some(node) if node.owned => return false,
                    Some(node) => &node.below,
                    None => return true,
                };
                remove(items(content), item, below);
                true
            });
            if list.is_empty() {
                *value = Value::Null;
            }
        }
        _ => {}
    }
}
