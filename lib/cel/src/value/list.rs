//! Lists: of a JSON array, or made by an expression.

use std::sync::Arc;

use serde_json::Value as Json;

use super::{Outcome, Value, read};
use crate::schema::{Order, Schema, Shape};

#[derive(Clone, Debug)]
pub enum List<'a> {
    Json {
        items: &'a [Json],
        /// That of the list.
        schema: Option<&'a Schema>,
    },
    Built(Arc<Items<'a>>),
}

/// Items that an expression put together.
#[derive(Clone, Debug, Default)]
pub struct Items<'a> {
    values: Vec<Value<'a>>,
    weight: u64,
}

impl<'a> Items<'a> {
    pub fn push(&mut self, value: Value<'a>) {
        self.weight = self.weight.saturating_add(value.weight());
        self.values.push(value);
    }
}

impl<'a> From<Vec<Value<'a>>> for Items<'a> {
    fn from(values: Vec<Value<'a>>) -> Self {
        let add = |sum: u64, value: &Value| sum.saturating_add(value.weight());
        Self { weight: values.iter().fold(0, add), values }
    }
}

impl<'a> List<'a> {
    pub fn len(&self) -> usize {
        match self {
            List::Json { items, .. } => items.len(),
            List::Built(items) => items.values.len(),
        }
    }

    pub(super) fn weight(&self) -> u64 {
        match self {
            List::Json { .. } => 1,
            List::Built(items) => items.weight.saturating_add(1),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// `None` beyond the end. An item can fail to be what its schema says.
    pub fn get(&self, index: usize) -> Option<Outcome<'a>> {
        match self {
            List::Json { items, schema } => {
                items.get(index).map(|item| read(item, schema.and_then(items_of)))
            }
            List::Built(items) => items.values.get(index).cloned().map(Ok),
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = Outcome<'a>> + '_ {
        (0..self.len()).filter_map(|index| self.get(index))
    }

    pub fn contains(&self, wanted: &Value) -> bool {
        self.iter().any(|item| item.is_ok_and(|item| wanted.equals(&item)))
    }

    /// The comparison semantics of a list from JSON.
    pub(crate) fn order(&self) -> Option<&'a Order> {
        match self {
            List::Json { schema: Some(schema), .. } => match schema.shape() {
                Shape::List(_, order) => Some(order),
                _ => None,
            },
            _ => None,
        }
    }

    /// Both lists. A set takes no second item of a kind; where items have keys, those of `other` take
    /// the place of items with the same keys.
    pub(crate) fn plus(&self, other: &List<'a>) -> Outcome<'a> {
        let mut values = self.iter().collect::<Result<Vec<_>, _>>()?;
        let order = self.order();
        for item in other.iter() {
            let item = item?;
            let place = match order {
                None | Some(Order::Atomic) => None,
                Some(Order::Set) => values.iter().position(|value| value.equals(&item)),
                Some(Order::Keys(keys)) => {
                    values.iter().position(|value| have_same_keys(value, &item, keys))
                }
            };
            match place {
                Some(place) => values[place] = item,
                None => values.push(item),
            }
        }
        Ok(Value::list(values))
    }
}

fn items_of(schema: &Schema) -> Option<&Schema> {
    match schema.shape() {
        Shape::List(items, _) => Some(items),
        _ => None,
    }
}

fn have_same_keys(a: &Value, b: &Value, keys: &[String]) -> bool {
    let (Value::Map(a), Value::Map(b)) = (a, b) else { return false };
    keys.iter().all(|key| match (a.field(key), b.field(key)) {
        (Some(Ok(a)), Some(Ok(b))) => a.equals(&b),
        (None, None) => true,
        _ => false,
    })
}
