//! Loops, which macros such as `all` and `map` become. Results grow in place.

use std::mem;
use std::sync::Arc;

use super::Evaluation;
use crate::failure::Failure;
use crate::plan::{At, Loop};
use crate::value::{Key, List, Map, Outcome, Value};

impl<'a> Evaluation<'a> {
    pub(super) fn fold(&mut self, fold: &Loop) -> Outcome<'a> {
        let range = self.value(fold.range)?;
        let init = self.value(fold.init);
        self.put(fold.accumulator, init)?;
        match range {
            Value::List(list) => {
                for index in 0..list.len() {
                    let item = list.get(index).unwrap_or(Ok(Value::Null));
                    if !self.round(fold, || Value::Int(index as i64), item)? {
                        break;
                    }
                }
            }
            Value::Map(map) => {
                for key in map.keys() {
                    let value = match fold.value {
                        Some(_) => map.get(&key).unwrap_or(Ok(Value::Null)),
                        None => Ok(key.clone().into_value()),
                    };
                    if !self.round(fold, || key.into_value(), value)? {
                        break;
                    }
                }
            }
            other => {
                let kind = other.type_name();
                return Err(Failure::new(format!("got '{kind}', expected iterable type")));
            }
        }
        self.value(fold.result)
    }

    /// One element; false if the loop ends before it.
    fn round(
        &mut self,
        fold: &Loop,
        key: impl FnOnce() -> Value<'a>,
        element: Outcome<'a>,
    ) -> Result<bool, Failure> {
        match fold.value {
            Some(value) => {
                self.places[fold.variable] = Ok(key());
                self.places[value] = element;
            }
            None => self.places[fold.variable] = element,
        }
        if let Ok(Value::Bool(false)) = self.value(fold.condition) {
            return Ok(false);
        }
        let next = self.value(fold.step);
        self.put(fold.accumulator, next)?;
        Ok(true)
    }

    pub(super) fn append(&mut self, place: usize, item: At, charge: u64) -> Outcome<'a> {
        let item = self.value(item)?;
        self.charge(charge)?;
        let Value::List(List::Built(mut list)) = self.take(place)? else {
            return Err(Failure::Mismatch(None));
        };
        Arc::make_mut(&mut list).push(item);
        Value::List(List::Built(list)).bounded()
    }

    fn take(&mut self, place: usize) -> Outcome<'a> {
        mem::replace(&mut self.places[place], Ok(Value::Null))
    }

    pub(super) fn insert(&mut self, place: usize, args: &[At]) -> Outcome<'a> {
        let args = self.values(args)?;
        self.charge(2)?;
        let Value::Map(Map::Built(mut map)) = self.take(place)? else {
            return Err(Failure::Mismatch(None));
        };
        let entries = Arc::make_mut(&mut map);
        match args.as_slice() {
            [key, value] => {
                let key = Key::from_value(key.clone()).ok_or(Failure::Mismatch(None))?;
                entries.add(key, value.clone())?;
            }
            [Value::Map(more)] => {
                for key in more.keys() {
                    let value = more.get(&key).unwrap_or(Ok(Value::Null))?;
                    entries.add(key, value)?;
                }
            }
            _ => return Err(Failure::Mismatch(None)),
        }
        Value::Map(Map::Built(map)).bounded()
    }
}
