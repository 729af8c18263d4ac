//! Check of an applied configuration against its shape, with upstream's texts.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;

use super::MAX_DEPTH;
use super::item::identify;
use super::shape::{Content, Identity, Scalar, Shape, items};
use objects::golang;

/// Maximum number of faults in one refusal.
const MAX_FAULTS: usize = 100;

/// A value that does not fit the schema.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Misfit(Vec<String>);

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0[..] {
            [fault] => f.write_str(fault),
            faults => write!(f, "errors:\n  {}", faults.join("\n  ")),
        }
    }
}

impl std::error::Error for Misfit {}

/// Checks types, field names, and that no list has an item twice. Null fits any type.
pub fn check(shape: Shape<'_>, config: &Value) -> Result<(), Misfit> {
    let mut check = Check { path: String::new(), faults: Vec::new() };
    check.value(shape, config, 0);
    if check.faults.is_empty() { Ok(()) } else { Err(Misfit(check.faults)) }
}

struct Check {
    path: String,
    faults: Vec<String>,
}

impl Check {
    fn refuse(&mut self, fault: impl fmt::Display) {
        if self.faults.len() < MAX_FAULTS {
            let colon = if self.path.is_empty() { "" } else { ": " };
            self.faults.push(format!("{}{colon}{fault}", self.path));
        }
    }

    fn within(&mut self, step: impl fmt::Display, check: impl FnOnce(&mut Self)) {
        let length = self.path.len();
        self.path.push_str(&step.to_string());
        check(self);
        self.path.truncate(length);
    }

    fn value(&mut self, shape: Shape<'_>, value: &Value, depth: usize) {
        if value.is_null() || depth == MAX_DEPTH {
            return;
        }
        match (shape, value) {
            (Shape::Unknown { .. }, _) => {}
            (Shape::Scalar(scalar), value) => self.scalar(scalar, value),
            (Shape::Object { content, .. }, Value::Object(members)) => {
                for (name, value) in members {
                    let shape = content.field(name).or_else(|| content.others());
                    let is_declared = shape.is_some();
                    self.within(format_args!(".{name}"), |check| match shape {
                        Some(shape) => check.value(shape, value, depth + 1),
                        None => check.refuse("field not declared in schema"),
                    });
                    if !is_declared {
                        return; // As upstream, which names no further field of this object.
                    }
                }
            }
            (Shape::List { content, identity }, Value::Array(list)) => {
                self.list(content, identity, list, depth);
            }
            (Shape::Object { .. }, value) => {
                self.refuse(format_args!("expected map, got &{{{}}}", golang::format(value)));
            }
            (Shape::List { .. }, value) => {
                self.refuse(format_args!("expected list, got &{{{}}}", golang::format(value)));
            }
        }
    }

    fn scalar(&mut self, scalar: Scalar, value: &Value) {
        match (scalar, value) {
            (Scalar::Number | Scalar::Any, Value::Number(_))
            | (Scalar::Text | Scalar::Any, Value::String(_))
            | (Scalar::Boolean | Scalar::Any, Value::Bool(_)) => {}
            (Scalar::Number, value) => self.refuse(format_args!(
                "expected numeric (int or float), got {}",
                golang::type_name(value)
            )),
            (Scalar::Text, value) => self.refuse(format_args!(
                "expected string, got &value.valueUnstructured{{Value:{}}}",
                golang::literal(value)
            )),
            (Scalar::Boolean, value) => {
                self.refuse(format_args!("expected boolean, got &{{{}}}", golang::format(value)));
            }
            (Scalar::Any, value) => {
                self.refuse(format_args!(
                    "expected any scalar, got &{{{}}}",
                    golang::format(value)
                ));
            }
        }
    }

    fn list(
        &mut self,
        content: &dyn Content,
        identity: Identity<'_>,
        list: &[Value],
        depth: usize,
    ) {
        let shape = items(content);
        if let Identity::None = identity {
            for (index, item) in list.iter().enumerate() {
                self.within(format_args!("[{index}]"), |check| check.value(shape, item, depth + 1));
            }
            return;
        }
        let mut seen = BTreeSet::new();
        for (index, item) in list.iter().enumerate() {
            let element = match identify(content, identity, item) {
                Ok(element) => element,
                Err(fault) => return self.refuse(format_args!("element {index}: {fault}")),
            };
            if seen.contains(&element) {
                self.refuse(format_args!("duplicate entries for key {element}"));
            }
            self.within(&element, |check| check.value(shape, item, depth + 1));
            seen.insert(element);
        }
    }
}
