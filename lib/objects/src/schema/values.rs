//! Values with special JSON forms: zero values, times.

use jiff::Timestamp;
use jiff::tz::Offset;
use serde_json::{Map, Value};

use super::table;
use super::types::{Schema, Type};

/// The JSON that Go writes for an unset value that is always written.
pub fn zero(kind: &Type) -> Value {
    match kind {
        Type::String => Value::from(""),
        Type::Bool => Value::from(false),
        Type::Int32 | Type::Int64 | Type::Double | Type::IntOrString => Value::from(0),
        Type::Quantity => Value::from("0"),
        Type::Object(_) => Value::Object(Map::new()),
        // Lists, maps, bytes and types with their own encoder: Go's nil.
        Type::Bytes
        | Type::Time
        | Type::MicroTime
        | Type::RawExtension
        | Type::Fields
        | Type::Json
        | Type::SchemaOrArray
        | Type::SchemaOrBool
        | Type::SchemaOrStrings
        | Type::List(_)
        | Type::Map(_) => Value::Null,
    }
}

/// True if Go omits the value from a field that omits zero values. A value of the wrong type is not
/// zero.
pub fn is_zero(kind: &Type, value: &Value) -> bool {
    match (kind, value) {
        (_, Value::Null) => true,
        (Type::Bool, Value::Bool(value)) => !value,
        (Type::Int32 | Type::Int64 | Type::Double, Value::Number(number)) => {
            number.as_f64() == Some(0.0)
        }
        (Type::String | Type::Bytes, Value::String(text)) => text.is_empty(),
        (Type::List(_), Value::Array(items)) => items.is_empty(),
        (Type::Map(_) | Type::Object(_), Value::Object(members)) => members.is_empty(),
        _ => false,
    }
}

/// The definition of the schemas in custom resource definitions.
pub fn json_schema() -> &'static Schema {
    table::definition("apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps")
        .expect("the table holds the definition of custom resources")
}

/// Parses a `metav1.Time`: RFC 3339 with any offset and any fraction.
pub fn time(text: &str) -> Option<Timestamp> {
    // jiff also takes lower-case letters and a blank for the T, which Go refuses.
    let bytes = text.as_bytes();
    (bytes.get(10) == Some(&b'T') && !bytes.contains(&b'z')).then(|| text.parse().ok())?
}

/// True if `format_seconds` would write the text again, provided that it is a time at all.
pub(crate) fn is_formatted(text: &str) -> bool {
    const FORM: &[u8] = b"0000-00-00T00:00:00Z";
    let fits = |(form, byte): (&u8, u8)| *form == byte || *form == b'0' && byte.is_ascii_digit();
    // A leap second is read as the one before it.
    text.len() == FORM.len() && FORM.iter().zip(text.bytes()).all(fits) && !text.ends_with("60Z")
}

/// Formats a `metav1.Time`: whole seconds.
pub fn format_seconds(time: Timestamp) -> String {
    let civil = Offset::UTC.to_datetime(time);
    format!(
        "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}Z",
        civil.year(),
        civil.month(),
        civil.day(),
        civil.hour(),
        civil.minute(),
        civil.second()
    )
}

/// Formats a `metav1.MicroTime`: microseconds.
pub fn format_micros(time: Timestamp) -> String {
    let civil = Offset::UTC.to_datetime(time);
    let seconds = format_seconds(time);
    format!("{}.{:06}Z", &seconds[..seconds.len() - 1], civil.subsec_nanosecond() / 1000)
}

impl super::Schema {
    /// The object as Go writes it before any field is set.
    pub fn unset(&self) -> Value {
        let always = self.fields.iter().filter(|field| field.presence == super::Presence::Always);
        always
            .map(|field| {
                let value = match &field.kind {
                    Type::Object(entry) => entry.schema().unset(),
                    kind => zero(kind),
                };
                (field.name.to_owned(), value)
            })
            .collect()
    }
}
