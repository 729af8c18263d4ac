//! Formats of texts by name: `format.dns1123Label().validate('a-b')`.

use objects::validation::names;

use super::url::Url;
use super::{Function, function, only_text};
use crate::failure::Failure;
use crate::value::{Outcome, Timestamp, Value};

#[derive(Debug)]
pub struct NamedFormat {
    pub name: &'static str,
    /// Errors of a text that does not have the format.
    check: fn(&str) -> Vec<String>,
    /// Length of the format's regular expression, from which costs follow.
    pub(crate) pattern: u64,
}

macro_rules! formats {
    ($($name:literal $pattern:literal $check:expr;)*) => {
        static FORMATS: [NamedFormat; [$($name),*].len()] =
            [$(NamedFormat { name: $name, check: $check, pattern: $pattern }),*];

        pub(crate) const FUNCTIONS: &[Function] = &[
            function("format.named", &["format-named (string) optional(NamedFormat)"], named),
            function(
                "validate",
                &["format-validate NamedFormat.(string) optional(list(string))"],
                validate,
            ),
            $(function(
                concat!("format.", $name),
                &[concat!("format.", $name, " () NamedFormat")],
                |_| find($name),
            )),*
        ];
    };
}

formats! {
    "dns1123Label" 30 names::dns1123_label;
    "dns1123Subdomain" 60 names::dns1123_subdomain;
    "dns1035Label" 30 names::dns1035_label;
    "qualifiedName" 60 names::qualified_name;
    "dns1123LabelPrefix" 30 |text| names::as_prefix(names::dns1123_label, text);
    "dns1123SubdomainPrefix" 60 |text| names::as_prefix(names::dns1123_subdomain, text);
    "dns1035LabelPrefix" 30 |text| names::as_prefix(names::dns1035_label, text);
    "labelValue" 40 names::label_value;
    "uri" 1103 |text| Url::parse(text).err().into_iter().collect();
    "uuid" 70 |text| unless(is_uuid(text), "does not match the UUID format");
    "byte" 84 |text| unless(is_base64(text), "invalid base64");
    "date" 71 |text| unless(Timestamp::date(text).is_some(), "invalid date");
    "datetime" 71 |text| unless(Timestamp::parse(text).is_some(), "invalid datetime");
}

fn unless(valid: bool, message: &str) -> Vec<String> {
    if valid { Vec::new() } else { vec![message.to_owned()] }
}

/// With or without hyphens.
fn is_uuid(text: &str) -> bool {
    let mut rest = text;
    for (index, length) in [8, 4, 4, 4, 12].into_iter().enumerate() {
        rest = rest.strip_prefix('-').filter(|_| index > 0).unwrap_or(rest);
        let Some((part, after)) = rest.split_at_checked(length) else { return false };
        if !part.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return false;
        }
        rest = after;
    }
    rest.is_empty()
}

fn is_base64(text: &str) -> bool {
    let digits = text.trim_end_matches('=');
    let padding = text.len() - digits.len();
    let digit = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'+' || byte == b'/';
    !text.is_empty() && text.len().is_multiple_of(4) && padding <= 2 && digits.bytes().all(digit)
}

fn find<'a>(name: &str) -> Outcome<'a> {
    FORMATS.iter().find(|format| format.name == name).map(Value::Format).ok_or(Failure::NoOverload)
}

fn named<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    Ok(find(only_text(args)?).map_or(Value::Optional(None), Value::present))
}

fn validate<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let [Value::Format(format), Value::String(text)] = args else {
        return Err(Failure::NoOverload);
    };
    let errors = (format.check)(text);
    if errors.is_empty() {
        return Ok(Value::Optional(None));
    }
    Ok(Value::present(Value::list(errors.into_iter().map(Value::string).collect())))
}
