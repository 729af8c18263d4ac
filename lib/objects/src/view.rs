//! Typed views: structs with only the fields that a component reads, generated from the schema table.
//!
//! ```text
//! #[view("core.v1.PodSpec")]
//! #[derive(Default, Deserialize)]
//! struct PodSpec {
//!     host_ipc: _,                      // "hostIPC", a bool
//!     priority: _,                      // a pointer in Go, so an Option<i32>
//!     node_name: Option<Box<str>>,      // a stated type has to fit the table's
//!     containers: Vec<Container>,       // has to be a view of core.v1.Container
//! }
//! ```
//!
//! The attribute stands before `derive` and names a definition by the end of its name, or several if the view serves
//! more than one. The table gives each field its name in JSON and, for `_`, its type. A field that the table lacks, or a
//! type that does not fit, is a compile error. Absent fields and `null` read as the default.
//!
//! With `omit_empty`, as in `#[view("core.v1.Taint", omit_empty)]`, `None`, `false` and empty strings, lists and maps are
//! not serialized. Fields with `#[serde(skip)]` or `#[serde(flatten)]` are the program's own, and a field with its own
//! `deserialize_with` may have any type.
//!
//! The attribute replaces the derived `Deserialize` with a much smaller one. A view keeps serde's own if it is generic,
//! or needs more than `rename` and `deserialize_with` to be read, such as `flatten` or `alias`.
//!
//! All other fields are dropped while parsing, so a view must never be written back with PUT: components patch.

#[doc(hidden)]
pub mod decoder;

pub use objects_macros::view;
use serde::{Deserialize, Deserializer};

/// Reads `null` as the default. Go writes an empty slice as `null`, and a stored object keeps the form that the client
/// sent.
pub fn nullable<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + Default,
{
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

/// Reads a list without spare capacity: a growing list reserves room for four even if it has one item.
pub fn compact<'de, D, T>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    let mut list: Vec<T> = nullable(deserializer)?;
    list.shrink_to_fit();
    Ok(list)
}

#[doc(hidden)]
pub fn is_false(value: &bool) -> bool {
    !value
}

/// Fallback for the constant that the attribute gives to every view.
#[doc(hidden)]
pub trait NotAView {
    const DEFINITIONS: &'static [&'static str] = &[];
}

impl<T: ?Sized> NotAView for T {}

/// True if a type with these `DEFINITIONS` may stand for `wanted`.
#[doc(hidden)]
pub const fn stands_for(definitions: &[&str], wanted: &str) -> bool {
    match definitions {
        [] => true,
        [last] => last.eq_ignore_ascii_case(wanted),
        [first, rest @ ..] => first.eq_ignore_ascii_case(wanted) || stands_for(rest, wanted),
    }
}

#[cfg(test)]
mod tests {
    use serde::Serialize;
    use serde_json::json;

    use super::*;

    #[view("core.v1.PodSpec", omit_empty)]
    #[derive(Debug, Default, PartialEq, Deserialize, Serialize)]
    struct PodSpec {
        host_ipc: _,
        priority: _,
        node_selector: _,
        containers: Vec<Container>,
    }

    #[view("core.v1.Container", "core.v1.EphemeralContainer")]
    #[derive(Debug, PartialEq, Deserialize, Serialize)]
    struct Container {
        name: Box<str>,
    }

    #[test]
    fn a_view_reads_and_writes_its_fields_by_the_names_of_the_table() {
        let given = json!({"hostIPC": true, "priority": 0, "containers": [{"name": "a"}]});
        let spec: PodSpec = serde_json::from_value(given.clone()).unwrap();
        assert_eq!((spec.host_ipc, spec.priority), (true, Some(0_i32)));
        assert_eq!(json!(spec), given);
    }

    #[test]
    fn null_absent_and_other_fields_leave_the_default() {
        let given = json!({"containers": null, "hostIPC": null, "hostname": "a"});
        assert_eq!(serde_json::from_value::<PodSpec>(given).unwrap(), PodSpec::default());
        assert_eq!(json!(PodSpec::default()), json!({}));
    }

    /// Declares the same view twice. Any attribute on the struct selects serde's derive.
    macro_rules! twins {
        ($fields:tt) => {
            #[view("core.v1.PodSpec")]
            #[derive(Deserialize, Serialize)]
            struct Shared $fields

            #[view("core.v1.PodSpec")]
            #[derive(Deserialize, Serialize)]
            #[serde(expecting = "struct Shared")]
            struct Derived $fields
        };
    }

    twins!({
        host_ipc: _,
        priority: _,
        containers: Vec<Container>,
        #[serde(rename = "nodeName", deserialize_with = "length")]
        node: Option<usize>,
    });

    fn length<'de, D: Deserializer<'de>>(text: D) -> Result<Option<usize>, D::Error> {
        Ok(Some(String::deserialize(text)?.len()))
    }

    #[test]
    fn results_and_errors_are_those_of_the_derive() {
        fn outcome<T: serde::de::DeserializeOwned + Serialize>(text: &str) -> String {
            format!("{:?}", serde_json::from_str::<T>(text).map(|view| json!(view)))
        }
        for text in [
            "{}",
            "null",
            "7",
            r#"{"nodeName": "abc", "x": [{}], "x": 1, "priority": 3, "host\u0049PC": true}"#,
            r#"{"priority": null, "hostIPC": null, "containers": [{"name": null}, {}]}"#,
            r#"{"priority": null, "priority": 1}"#,
            r#"{"nodeName": null}"#,
            r#"{"hostIPC": "yes"}"#,
            r#"{"containers": [null]}"#,
            r#"{"x": [}"#,
            r#"{"priority": 1"#,
        ] {
            assert_eq!(outcome::<Shared>(text), outcome::<Derived>(text), "{text}");
        }
    }

    #[test]
    fn a_list_has_no_spare_capacity() {
        let spec: PodSpec = serde_json::from_str(r#"{"containers": [{}]}"#).unwrap();
        assert_eq!(spec.containers.capacity(), 1);
    }

    #[test]
    fn a_view_stands_only_for_its_definitions() {
        assert!(stands_for(Container::DEFINITIONS, "api.core.v1.EphemeralContainer"));
        assert!(!stands_for(Container::DEFINITIONS, "api.core.v1.Volume"));
    }
}
