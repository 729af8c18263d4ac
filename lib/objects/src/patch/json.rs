//! JSON patch (RFC 6902), as leniently as upstream applies it.
//!
//! A missing member of an object counts as null, for `replace`, `copy` and `test`; so does a missing
//! `value`. Negative indices count from the end of a list. The first segment of a path is skipped, even
//! if no slash comes before it.

use serde_json::{Map, Value};

use super::PatchError;
use crate::bounds::{Budget, Size};
use crate::decode::MAX_DEPTH;
use crate::golang;

/// Maximum number of operations, as upstream.
pub(super) const MAX_OPERATIONS: usize = 10_000;

/// Applies a patch, a list of operations, to a copy of `target`. All of them apply or none does.
pub fn json(target: &Value, patch: &Value) -> Result<Value, PatchError> {
    let Value::Array(operations) = patch else {
        return Err(PatchError::NoOperations { found: golang::json_name(patch) });
    };
    if operations.len() > MAX_OPERATIONS {
        return Err(PatchError::TooManyOperations(operations.len()));
    }
    let mut document = Document { root: target.clone(), copies: Budget::new(Size::LIMIT) };
    for (index, operation) in operations.iter().enumerate() {
        let text = |field| operation.get(field).and_then(Value::as_str).unwrap_or_default();
        document.apply(operation).map_err(|problem| match problem {
            Problem::TooLarge => PatchError::TooLarge,
            Problem::TestFailed => {
                PatchError::TestFailed { operation: index, path: text("path").to_owned() }
            }
            problem => PatchError::Operation {
                operation: index,
                name: text("op").to_owned(),
                path: text("path").to_owned(),
                problem: problem.to_string(),
            },
        })?;
    }
    Ok(document.root)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Problem {
    #[error("there is no such operation")]
    UnknownOperation,
    #[error("the operation has no path")]
    NoPath,
    #[error("the operation has no path to take the value from")]
    NoSource,
    #[error("path is invalid")]
    NoSuchPath,
    #[error("the list has no such item")]
    NoSuchItem,
    #[error("only an object or a list can replace the whole")]
    NotADocument,
    #[error("the value is another")]
    TestFailed,
    #[error("the copies are too large")]
    TooLarge,
    #[error("the result would reach the limit of {MAX_DEPTH} levels of nesting")]
    TooDeep,
}

struct Document {
    root: Value,
    /// What `copy` operations may still add. Without it, each one could double the object.
    copies: Budget,
}

impl Document {
    fn apply(&mut self, operation: &Value) -> Result<(), Problem> {
        let text = |field| operation.get(field).and_then(Value::as_str);
        let path = text("path").ok_or(Problem::NoPath)?;
        let source = || text("from").ok_or(Problem::NoSource);
        let value = operation.get("value").unwrap_or(&Value::Null);
        match text("op").unwrap_or_default() {
            "add" => {
                check_depth(path, Size::of(value))?;
                self.find(path)?.add(value.clone())
            }
            "remove" => self.find(path)?.remove().map(drop),
            "replace" if path.is_empty() => {
                if !value.is_object() && !value.is_array() {
                    return Err(Problem::NotADocument);
                }
                check_depth(path, Size::of(value))?;
                self.root = value.clone();
                Ok(())
            }
            "replace" => {
                check_depth(path, Size::of(value))?;
                self.find(path)?.replace(value.clone())
            }
            "move" => {
                let value = self.find(source()?)?.remove()?;
                if levels(path) > levels(source()?) {
                    // Measuring the value costs as much as a copy, so it has the same bound.
                    self.count_copy(path, Size::of(&value))?;
                }
                self.find(path)?.add(value)
            }
            "copy" => {
                let size = Size::of(self.find(source()?)?.get()?);
                self.count_copy(path, size)?;
                let value = self.find(source()?)?.get()?.clone();
                self.find(path)?.add(value)
            }
            "test" => {
                let is_equal = self.find(path)?.get()? == value;
                if is_equal { Ok(()) } else { Err(Problem::TestFailed) }
            }
            _ => Err(Problem::UnknownOperation),
        }
    }

    /// Makes room for a value of this size at `path`.
    fn count_copy(&mut self, path: &str, size: Size) -> Result<(), Problem> {
        self.copies.take(size).map_err(|_| Problem::TooLarge)?;
        check_depth(path, size)
    }

    /// The place that a path names. Its parents must exist.
    fn find(&mut self, path: &str) -> Result<Place<'_>, Problem> {
        let (parents, key) = path.rsplit_once('/').ok_or(Problem::NoSuchPath)?;
        let mut parent = &mut self.root;
        for name in parents.split('/').skip(1) {
            parent = match parent {
                Value::Object(members) => members.get_mut(&unescape(name)),
                Value::Array(items) => index(name, items.len()).and_then(|at| items.get_mut(at)),
                _ => None,
            }
            .ok_or(Problem::NoSuchPath)?;
        }
        match parent {
            Value::Object(members) => Ok(Place::Member(members, unescape(key))),
            Value::Array(items) => Ok(Place::Item(items, key.to_owned())),
            _ => Err(Problem::NoSuchPath),
        }
    }
}

/// A member of an object or an item of a list, which may not be there yet.
enum Place<'d> {
    Member(&'d mut Map<String, Value>, String),
    Item(&'d mut Vec<Value>, String),
}

impl Place<'_> {
    fn get(&self) -> Result<&Value, Problem> {
        match self {
            Place::Member(members, key) => Ok(members.get(key).unwrap_or(&Value::Null)),
            Place::Item(items, key) => {
                let item = index(key, items.len()).and_then(|at| items.get(at));
                item.ok_or(Problem::NoSuchItem)
            }
        }
    }

    fn add(self, value: Value) -> Result<(), Problem> {
        match self {
            Place::Member(members, key) => {
                members.insert(key, value);
            }
            Place::Item(items, key) if key == "-" => items.push(value),
            Place::Item(items, key) => {
                // A new item may stand behind the last.
                let at = index(&key, items.len() + 1).ok_or(Problem::NoSuchItem)?;
                items.insert(at, value);
            }
        }
        Ok(())
    }

    fn replace(self, value: Value) -> Result<(), Problem> {
        match self {
            Place::Member(members, key) => {
                members.insert(key, value);
            }
            Place::Item(items, key) => {
                let at = index(&key, items.len()).ok_or(Problem::NoSuchItem)?;
                items[at] = value;
            }
        }
        Ok(())
    }

    fn remove(self) -> Result<Value, Problem> {
        match self {
            Place::Member(members, key) => members.remove(&key).ok_or(Problem::NoSuchPath),
            Place::Item(items, key) => {
                let at = index(&key, items.len()).ok_or(Problem::NoSuchItem)?;
                Ok(items.remove(at))
            }
        }
    }
}

/// The position that a key names in a list of this length.
fn index(key: &str, length: usize) -> Option<usize> {
    let number: i64 = key.parse().ok()?;
    let length = i64::try_from(length).ok()?;
    let position = if number < 0 { number.checked_add(length)? } else { number };
    (0..length).contains(&position).then(|| usize::try_from(position).ok())?
}

/// Number of objects and lists around the place of a path.
fn levels(path: &str) -> usize {
    path.matches('/').count()
}

/// Refuses a value that would nest the document deeper than a body may. All code that
/// walks an object recurses, and a `copy` can double the depth.
fn check_depth(path: &str, size: Size) -> Result<(), Problem> {
    if levels(path) + size.depth < MAX_DEPTH { Ok(()) } else { Err(Problem::TooDeep) }
}

fn unescape(segment: &str) -> String {
    segment.replace("~1", "/").replace("~0", "~")
}
