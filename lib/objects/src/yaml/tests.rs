//! Tests of the conversion: exact text, and that every value is read back unchanged.

use proptest::prelude::*;
use serde_json::{Value, json};

use super::{Converter, MalformedJson, from_json};
use crate::decode::{Format, decode};

fn yaml(value: &Value) -> String {
    let yaml = from_json(value.to_string().as_bytes()).expect("the text is JSON");
    String::from_utf8(yaml).expect("YAML is text")
}

#[track_caller]
fn read_back(text: &str) -> Value {
    match decode(Format::Yaml, text.as_bytes()) {
        Ok(decoded) => decoded.object,
        Err(error) => panic!("{error}:\n{text}"),
    }
}

#[test]
fn objects_and_lists() {
    let json = br#"{"kind":"List","metadata":{},"items":[{"a":1,"b":[]},[[true],{}],null,"x"],
        "data":{"script":"set -e\nrun\n","port":"80","last":"a\nb"},"none":null}"#;
    let expected = "\
kind: List
metadata: {}
items:
- a: 1
  b: []
- - - true
  - {}
- null
- x
data:
  script: |
    set -e
    run
  port: \"80\"
  last: |-
    a
    b
none: null
";
    assert_eq!(String::from_utf8(from_json(json).unwrap()).unwrap(), expected);
    assert_eq!(read_back(expected), serde_json::from_slice::<Value>(json).unwrap());
}

#[test]
fn strings_stay_strings() {
    let strings = [
        "",
        " ",
        "no",
        "No",
        "YES",
        "y",
        "on",
        "off",
        "true",
        "null",
        "~",
        "NULL",
        "1",
        "007",
        "0x1f",
        "0b1",
        "0o7",
        "1e3",
        "1.5",
        ".5",
        "-1",
        "+1",
        "1_000",
        "1:30",
        ".inf",
        "-.INF",
        ".NaN",
        "=",
        "<<",
        "2026-01-02",
        "2026-01-02T03:04:05Z",
        "a: b",
        "a #b",
        "#a",
        "a:",
        ":a",
        "- a",
        "-",
        "?",
        "? a",
        "[a]",
        "{a}",
        "&a",
        "*a",
        "!a",
        "!!str a",
        "|",
        ">",
        "%a",
        "@a",
        "`a`",
        "'a'",
        "\"a\"",
        "a\\b",
        "a\tb",
        "\ta",
        "a\rb",
        "a\r\nb",
        "a ",
        " a",
        "a\n",
        "\na",
        "a\n\n",
        "a\n\nb\n\n\n",
        "\n",
        "a \nb",
        " a\nb",
        "a\n b\n",
        "a\n\tb",
        "---",
        "--- a",
        "...",
        "a\n---\nb",
        "a\n# b\n",
        "\0",
        "\u{1}",
        "\u{7f}",
        "\u{85}",
        "a\u{2028}b\nc",
        "\u{feff}a",
        "\u{fffe}",
        "\u{ffff}",
        "grün",
        "日本語\n語",
        "😀",
        "e\u{301}",
        "key: |\n  x\n",
    ];
    for string in strings {
        for value in [
            json!({ "a": { "b": string, "c": 1 } }),
            json!([string, [string]]),
            json!({ string: 1 }),
        ] {
            let text = yaml(&value);
            assert_eq!(read_back(&text), value, "{text}");
        }
    }
}

#[test]
fn a_long_key_is_read_back() {
    let value = json!([{ "k".repeat(3000): { "a": [1] }, "b": { "x".repeat(1500): [2] } }]);
    assert_eq!(read_back(&yaml(&value)), value);
}

#[test]
fn malformed_json_is_refused() {
    for text in ["{\"a\"", "{\"a\":}", "[1", "{1:2}", "]", "\"a", "[#]", "{\"a\":\"\\x\"}"] {
        assert_eq!(from_json(text.as_bytes()), Err(MalformedJson), "{text}");
    }
    assert_eq!(from_json(b""), Ok(Vec::new()));
    assert_eq!(from_json(b" {} \n"), Ok(b"{}\n".to_vec()));
}

fn any_text() -> impl Strategy<Value = String> {
    prop_oneof!["[a-e0-9:#\\- \n\t\"'.|>\\\\]{0,12}", "\\PC{0,6}", any::<String>()]
}

fn any_json() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        (-1.0e9..1.0e9).prop_map(|number: f64| Value::from(number)),
        any_text().prop_map(Value::from),
    ];
    leaf.prop_recursive(4, 24, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::btree_map(any_text(), inner, 0..4)
                .prop_map(|members| Value::Object(members.into_iter().collect())),
        ]
    })
}

proptest! {
    /// Any value is read back unchanged, wherever the text is cut into parts.
    #[test]
    fn any_value_is_read_back(value in any_json(), part in 1_usize..20) {
        let value = json!({ "value": value });
        let json = value.to_string();
        let mut converter = Converter::default();
        let mut parts = Vec::new();
        for part in json.as_bytes().chunks(part) {
            parts.extend(converter.feed(part).unwrap());
        }
        parts.extend(converter.finish().unwrap());
        let text = String::from_utf8(parts).unwrap();
        prop_assert_eq!(&text, &yaml(&value));
        prop_assert_eq!(read_back(&text), value, "{}", text);
    }
}
