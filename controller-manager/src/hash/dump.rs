//! A Pod template as Go prints it for hashing: every field with its type, zero values included.

use std::collections::HashMap;
use std::sync::LazyLock;

use objects::quantity::Quantity;
use serde_json::{Value, json};

static TYPES: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
    kubernetes::GO_TYPES.lines().filter_map(|line| line.split_once(' ')).collect()
});

pub fn template(template: &Value) -> String {
    format!("(v1.PodTemplateSpec){}", dump("v1.PodTemplateSpec", template))
}

fn dump(kind: &str, value: &Value) -> String {
    if let Some(target) = kind.strip_prefix('*') {
        return if value.is_null() { "<nil>".to_owned() } else { dump(target, value) };
    }
    if let Some(item) = kind.strip_prefix("[]") {
        return collection(
            "[",
            value.as_array().into_iter().flatten().map(|value| dump(item, value)).collect(),
        );
    }
    if let Some(item) = kind.strip_prefix("map[string]") {
        let entries = value.as_object().into_iter().flatten();
        return collection(
            "map[",
            entries.map(|(key, value)| format!("{key}:{}", dump(item, value))).collect(),
        );
    }
    match (kind, TYPES.get(kind)) {
        ("string", _) => value.as_str().unwrap_or_default().to_owned(),
        ("bool", _) => (*value == true).to_string(),
        ("resource.Quantity", Some(fields)) => structure(fields, &quantity(value)),
        ("intstr.IntOrString", Some(fields)) => structure(
            fields,
            &json!({"Type": u8::from(value.is_string()), "IntVal": value, "StrVal": value}),
        ),
        (_, Some(fields)) if fields.contains(':') => structure(fields, value),
        (_, Some(underlying)) => dump(underlying, value),
        (_, None) => value.as_i64().unwrap_or(0).to_string(),
    }
}

/// An empty collection is nil after its way through protobuf.
fn collection(opening: &str, items: Vec<String>) -> String {
    if items.is_empty() { "<nil>".to_owned() } else { format!("{opening}{}]", items.join(" ")) }
}

fn structure(fields: &str, value: &Value) -> String {
    let fields = fields.split(' ').filter_map(|field| {
        let (name, rest) = field.split_once(':')?;
        let (key, kind) = rest.split_once(':')?;
        let field = match key {
            "" if kind.starts_with("v1.") => value, // Inlined.
            "" => &value[name],
            key => &value[key],
        };
        Some(format!("{name}:({kind}){}", dump(kind, field)))
    });
    format!("{{{}}}", fields.collect::<Vec<_>>().join(" "))
}

/// The private fields of a quantity that Go has parsed from its canonical text.
fn quantity(value: &Value) -> Value {
    let parsed = Quantity::parse(value.as_str().unwrap_or_default()).unwrap_or(Quantity::ZERO);
    let text = parsed.to_string();
    let (digits, suffix) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let number: i64 = digits.parse().unwrap_or(0);
    if suffix.ends_with('i') {
        let cached = (number % 8 != 0).then_some(&text);
        return json!({"i": {"value": parsed.value()}, "s": cached, "Format": "BinarySI"});
    }
    let prefix = (-3..)
        .zip(["n", "u", "m", "", "k", "M", "G", "T", "P", "E"])
        .find(|(_, known)| *known == suffix);
    let (scale, format) = match prefix {
        Some((power, _)) => (3 * power, "DecimalSI"),
        None => (suffix[1..].parse::<i32>().unwrap_or(0), "DecimalExponent"),
    };
    json!({"i": {"value": number, "scale": scale}, "s": text, "Format": format})
}
