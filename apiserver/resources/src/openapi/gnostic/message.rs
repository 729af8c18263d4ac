//! Writer of gnostic's messages from JSON.

use serde_json::Value;

use objects::protobuf::Writer;

/// A message being written.
#[derive(Default)]
pub(super) struct Message(Writer);

impl Message {
    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.0.into_bytes()
    }

    /// Writes a string, if the value is one.
    pub(super) fn text(&mut self, number: u32, value: &Value) {
        if let Some(text) = value.as_str() {
            self.0.bytes(number, text.as_bytes());
        }
    }

    pub(super) fn texts(&mut self, number: u32, values: &Value) {
        items(values).for_each(|value| self.text(number, value));
    }

    /// Writes those of an object's members that it has: strings, booleans and whole numbers.
    pub(super) fn members(&mut self, object: &Value, numbers: &[(u32, &str)]) {
        for (number, name) in numbers {
            match object.get(name) {
                Some(Value::Bool(true)) => self.0.number(*number, 1),
                Some(Value::Number(value)) => {
                    self.0.number(*number, value.as_i64().unwrap_or_default() as u64);
                }
                Some(value) => self.text(*number, value),
                None => {}
            }
        }
    }

    /// The same for numbers that may have a fraction.
    pub(super) fn doubles(&mut self, object: &Value, numbers: &[(u32, &str)]) {
        for (number, name) in numbers {
            if let Some(value) = object.get(name).and_then(Value::as_f64) {
                self.0.double(*number, value);
            }
        }
    }

    pub(super) fn boolean(&mut self, number: u32, value: bool) {
        self.0.number(number, u64::from(value));
    }

    pub(super) fn nested(&mut self, number: u32, write: impl FnOnce(&mut Message)) {
        let message = self.0.open(number);
        write(self);
        self.0.close(message);
    }

    /// A message of a name and a value, as gnostic has for the entries of a map.
    pub(super) fn named(&mut self, number: u32, name: &str, write: impl FnOnce(&mut Message)) {
        self.nested(number, |entry| {
            entry.0.bytes(1, name.as_bytes());
            entry.nested(2, write);
        });
    }

    /// Gnostic's `Any`, which holds YAML text. JSON is valid YAML.
    pub(super) fn any(&mut self, number: u32, value: &Value) {
        self.nested(number, |any| any.0.bytes(2, value.to_string().as_bytes()));
    }

    /// `x-…` members.
    pub(super) fn extensions(&mut self, number: u32, object: &Value) {
        for (name, extension) in members(object).filter(|(name, _)| name.starts_with("x-")) {
            self.nested(number, |entry| {
                entry.0.bytes(1, name.as_bytes());
                entry.any(2, extension);
            });
        }
    }
}

pub(super) fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

pub(super) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
