//! Upstream's settings that no code here reads, and the verdict on their values.

use serde_json::Value;

use crate::Findings;

/// A row of a reader's table.
#[derive(Clone, Copy, Debug)]
pub struct Unread {
    pub path: &'static str,
    /// Values that pass silently, separated by spaces: upstream's default first, then what happens here anyway.
    usual: &'static str,
    /// Reason for refusing other values. Without one they are tuning.
    reason: Option<&'static str>,
}

impl Unread {
    /// A setting whose other values get the warning.
    pub const fn tuning(path: &'static str, usual: &'static str) -> Self {
        Self { path, usual, reason: None }
    }

    /// A setting whose other values are refused.
    pub const fn behaviour(path: &'static str, usual: &'static str, reason: &'static str) -> Self {
        Self { path, usual, reason: Some(reason) }
    }

    /// `field` is the name under which the user has given the value.
    pub fn judge(&self, field: &str, value: &str, findings: &mut Findings) {
        let time = |text: &str| base::duration::parse(text).ok();
        let is_same =
            |usual: &str| usual == value || time(usual).is_some_and(|it| time(value) == Some(it));
        // Go writes what is not set in these ways.
        if matches!(value, "" | "0s") || self.usual.split_whitespace().any(is_same) {
            return;
        }
        match (self.reason, self.usual.split_whitespace().next()) {
            (None, _) => findings.ignore(field),
            (Some(reason), None) => findings.refuse(field, format!("{reason}; leave it out")),
            (Some(reason), Some(usual)) => {
                findings.refuse(field, format!("{reason}; leave it out, or use {usual}"))
            }
        }
    }
}

impl Findings {
    /// Judges the fields of a table, and removes them from the document.
    pub fn take_unread(&mut self, document: &mut Value, table: &[Unread]) {
        for row in table {
            let pointer = format!("/{}", row.path.replace('.', "/"));
            let (parent, name) = pointer.rsplit_once('/').expect("it begins with a slash");
            let fields = document.pointer_mut(parent).and_then(Value::as_object_mut);
            if let Some(value) = fields.and_then(|fields| fields.remove(name)) {
                row.judge(row.path, &as_flag(&value), self);
            }
        }
    }
}

/// A value as a flag takes it: a list with commas, a map as `a=1,b=2`, and null as nothing.
pub fn as_flag(value: &Value) -> String {
    let parts: Vec<String> = match value {
        Value::Null => Vec::new(),
        Value::String(text) => return text.clone(),
        Value::Bool(_) | Value::Number(_) => return value.to_string(),
        Value::Array(items) => items.iter().map(as_flag).collect(),
        Value::Object(entries) => {
            entries.iter().map(|(key, value)| format!("{key}={}", as_flag(value))).collect()
        }
    };
    parts.join(",")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn defaults_pass_tuning_is_listed_and_behaviour_refused() {
        let table =
            [Unread::tuning("sync.period", "1m"), Unread::behaviour("port", "0", "no port")];
        for (mut file, expected) in [
            (json!({"sync": {"period": "1m0s"}, "port": 0}), Ok(None)),
            (json!({"sync": {"period": "0s"}, "port": null}), Ok(None)),
            (
                json!({"sync": {"period": "5s"}}),
                Ok(Some("these settings have no effect here: sync.period".to_owned())),
            ),
            (
                json!({"sync": {}, "port": 1}),
                Err("port: no port; leave it out, or use 0".to_owned()),
            ),
        ] {
            let mut findings = Findings::default();
            findings.take_unread(&mut file, &table);
            let verdict = findings.finish().map(|ignored| ignored.warning());
            assert_eq!(verdict.map_err(|refusals| refusals.to_string()), expected);
            assert_eq!(file, json!({"sync": {}}));
        }
    }
}
