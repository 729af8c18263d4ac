//! Nulls and defaults.
//!
//! A default is repeated for each item of a list, so defaults are counted before any is set.

use objects::bounds::{Budget, Excess, MAX_BYTES, MAX_VALUES, Size};
use serde_json::Value;

use super::types::Schema;

/// On reading, defaults may add these bytes and `READ_GROWTH` times the object's own. The cache holds the result for
/// every object of the resource, and no quota of the store counts it. An object whose defaults take more is read
/// without them.
const READ_BYTES: usize = 64 << 10;
const READ_GROWTH: usize = 4;

impl Schema {
    /// Removes nulls of fields that cannot be null, unless a default replaces them.
    pub fn drop_nulls(&self, value: &mut Value) {
        match value {
            Value::Object(members) => members.retain(|name, member| {
                let Some(field) = self.field(name) else { return true };
                field.drop_nulls(member);
                !member.is_null() || field.nullable || field.default.is_some()
            }),
            Value::Array(elements) => {
                if let Some(items) = &self.items {
                    elements.iter_mut().for_each(|element| items.drop_nulls(element));
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    /// Sets defaults of absent fields, and of nulls where null is not allowed. Parents are not
    /// created: a default within an absent object does not apply. Sets none if the result would be too large.
    pub fn set_defaults(&self, value: &mut Value) -> Result<(), Excess> {
        self.check_defaults(value)?;
        self.fill(value);
        Ok(())
    }

    /// The same for an object that was stored before its schema had the defaults. If they are too
    /// large, it stays as it is: an error would end every list of the resource.
    pub fn set_defaults_on_read(&self, value: &mut Value) {
        // Most objects lack none, and need not be measured.
        if self.count(value, &mut Budget::new(Size::default())).is_ok() {
            return;
        }
        let size = Size::of(value);
        let mut room = room_beside(size);
        room.bytes = room.bytes.min(READ_BYTES + READ_GROWTH * size.bytes);
        if self.count(value, &mut Budget::new(room)).is_ok() {
            self.fill(value);
        }
    }

    /// Checks that an object has room for the defaults that it lacks.
    pub fn check_defaults(&self, value: &Value) -> Result<(), Excess> {
        self.count(value, &mut Budget::new(room_beside(Size::of(value))))
    }

    /// Takes from the budget what `fill` would add.
    fn count(&self, value: &Value, budget: &mut Budget) -> Result<(), Excess> {
        match value {
            Value::Object(members) => {
                for (name, property) in &self.properties {
                    if let Some(default) = property.default.as_deref()
                        && !members.contains_key(&**name)
                    {
                        budget.take(Size::of_member(name, default))?;
                        property.count(default, budget)?;
                    }
                }
                members.iter().try_for_each(|(name, member)| {
                    self.field(name).map_or(Ok(()), |field| field.count_present(member, budget))
                })
            }
            Value::Array(elements) => {
                let Some(items) = &self.items else { return Ok(()) };
                elements.iter().try_for_each(|element| items.count_present(element, budget))
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Ok(()),
        }
    }

    fn count_present(&self, value: &Value, budget: &mut Budget) -> Result<(), Excess> {
        let Some(default) = self.replacement(value) else { return self.count(value, budget) };
        budget.take(Size::of(default))?;
        self.count(default, budget)
    }

    fn fill(&self, value: &mut Value) {
        match value {
            Value::Object(members) => {
                for (name, property) in &self.properties {
                    let Some(default) = &property.default else { continue };
                    let present = members.get(&**name);
                    if present.is_none_or(|value| value.is_null() && !property.nullable) {
                        members.insert(name.to_string(), Value::clone(default));
                    }
                }
                for (name, member) in members {
                    if let Some(field) = self.field(name) {
                        field.replace_null(member);
                        field.fill(member);
                    }
                }
            }
            Value::Array(elements) => {
                let Some(items) = &self.items else { return };
                for element in elements {
                    items.replace_null(element);
                    items.fill(element);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    fn replace_null(&self, value: &mut Value) {
        if let Some(default) = self.replacement(value) {
            *value = default.clone();
        }
    }

    /// The default, if the value is a null that is not allowed.
    fn replacement(&self, value: &Value) -> Option<&Value> {
        self.default.as_deref().filter(|_| value.is_null() && !self.nullable)
    }
}

/// The room that is left for an object of this size.
fn room_beside(size: Size) -> Size {
    let values = MAX_VALUES.saturating_sub(size.values);
    Size { values, bytes: MAX_BYTES.saturating_sub(size.bytes), ..size }
}
