//! Merge of the sources into the schema table. The format is described at its reader,
//! `lib/objects/src/schema/table.rs`.

use std::fmt::Write;

use anyhow::{Context, bail, ensure};

use super::defaults::Defaults;
use super::definitions::{Definition, Definitions, Property};
use super::golang::{Field, Structs};
use super::proto::Messages;

/// Definitions of types with their own JSON and protobuf forms.
const SPECIAL: [(&str, &str); 10] = [
    ("api.resource.Quantity", "quantity"),
    ("util.intstr.IntOrString", "intstr"),
    ("apis.meta.v1.Time", "time"),
    ("apis.meta.v1.MicroTime", "microtime"),
    ("apis.meta.v1.FieldsV1", "fields"),
    ("pkg.runtime.RawExtension", "raw"),
    ("apiextensions.v1.JSON", "json"),
    ("apiextensions.v1.JSONSchemaPropsOrArray", "schema-or-array"),
    ("apiextensions.v1.JSONSchemaPropsOrBool", "schema-or-bool"),
    ("apiextensions.v1.JSONSchemaPropsOrStringArray", "schema-or-strings"),
];

/// Kinds that every group and version serves; listing them for each would be a third of the table.
const EVERYWHERE: [&str; 2] = ["DeleteOptions", "WatchEvent"];

pub fn table(
    definitions: &Definitions,
    structs: &Structs,
    messages: &Messages,
    mut defaults: Defaults,
) -> anyhow::Result<String> {
    let mut text = String::new();
    for (name, definition) in definitions {
        if special(name).is_some() || name.ends_with("meta.v1.Patch") {
            continue;
        }
        write_definition(&mut text, name, definition, structs, messages, &mut defaults)
            .with_context(|| format!("definition {name}"))?;
    }
    let unused: Vec<String> = defaults.unused().collect();
    ensure!(unused.is_empty(), "defaults.txt names what the sources do not have: {unused:?}");
    Ok(text)
}

fn write_definition(
    text: &mut String,
    name: &str,
    definition: &Definition,
    structs: &Structs,
    messages: &Messages,
    defaults: &mut Defaults,
) -> anyhow::Result<()> {
    let short = short(name)?;
    write!(text, "# {short}")?;
    for kind in &definition.kinds {
        if EVERYWHERE.contains(&kind.kind.as_str()) {
            write!(text, " */{}", kind.kind)?;
            break;
        }
        write!(text, " {}/{}/{}", kind.group, kind.version, kind.kind)?;
    }
    if let Some(map_type) = &definition.map_type {
        write!(text, " @{map_type}")?;
    }
    text.push('\n');

    let fields = structs.fields(name)?;
    for (property_name, property) in &definition.properties {
        let context = || format!("field {property_name}");
        let field = &mut Field::clone(fields.get(property_name.as_str()).with_context(context)?);
        // Discovery's verbs are a message of their own, with the list in field 1.
        if messages.wire_type(name, &field.numbers) == Some("Verbs") {
            field.numbers.push(1);
        }
        agree_on_wire(name, property, field, messages).with_context(context)?;
        let required = definition.required.contains(property_name);
        let default = match (defaults.take(short, property_name), &field.default) {
            (Some(default), _) => Some(default),
            (None, Some(marker)) => Some(marker_default(marker).with_context(context)?),
            (None, None) => None,
        };
        let line = field_line(name, property_name, property, field, required, default)
            .with_context(context)?;
        text.push_str(&line);
    }
    for (field_name, field) in &fields {
        if !field.numbers.is_empty() && !definition.properties.contains_key(*field_name) {
            bail!("the JSON schema lacks field {field_name}");
        }
    }
    Ok(())
}

fn field_line(
    definition: &str,
    name: &str,
    property: &Property,
    field: &Field,
    required: bool,
    default: Option<String>,
) -> anyhow::Result<String> {
    let numbers = match field.numbers.as_slice() {
        [] => "-".to_owned(),
        numbers => numbers.iter().map(u32::to_string).collect::<Vec<_>>().join("."),
    };
    let kind = type_code(definition, property)?;
    let presence = presence(property, field);
    let mut line = format!("{name} {numbers} {kind} {presence}");
    if required {
        line.push('!');
    }
    match (property.list_type.as_deref(), property.map_type.as_deref()) {
        (Some("map"), _) => write!(line, " @map:{}", property.map_keys.join(","))?,
        (Some(relation), _) | (None, Some(relation)) => write!(line, " @{relation}")?,
        (None, None) => {}
    }
    if let Some(strategy) = &property.patch_strategy {
        write!(line, " ~{strategy}")?;
        if let Some(key) = &property.merge_key {
            write!(line, ":{key}")?;
        }
    }
    if let Some(default) = default {
        write!(line, " {default}")?;
    }
    line.push('\n');
    Ok(line)
}

/// `p`: written when set; `z`: omitted when zero; `v`: a value that Go always writes.
fn presence(property: &Property, field: &Field) -> char {
    let is_struct = property
        .referred()
        .is_some_and(|name| !matches!(special(name), Some("fields" | "schema-or-array")));
    match () {
        () if field.pointer => 'p',
        () if field.omit_zero => 'z',
        // Go's omitempty has no effect on structs.
        () if field.omit_empty && !is_struct => 'z',
        () => 'v',
    }
}

fn type_code(definition: &str, property: &Property) -> anyhow::Result<String> {
    if let Some(referred) = property.referred() {
        if let Some(code) = special(referred) {
            return Ok(code.to_owned());
        }
        let (package, _) = definition.rsplit_once('.').context("no package")?;
        return Ok(match referred.strip_prefix(package) {
            Some(local) if local.matches('.').count() == 1 => local.to_owned(),
            _ => short(referred)?.to_owned(),
        });
    }
    let format = property.format.as_deref();
    Ok(match (property.type_name(), format) {
        (Some("string"), None) => "string".into(),
        (Some("string"), Some("byte")) => "bytes".into(),
        (Some("integer"), Some(format @ ("int32" | "int64"))) => format.into(),
        (Some("number"), Some("double")) => "double".into(),
        (Some("boolean"), None) => "bool".into(),
        (Some("array"), format) => match (&property.items, format) {
            (_, Some("byte")) => "bytes".into(),
            (Some(items), None) => format!("[]{}", type_code(definition, items)?),
            (items, format) => bail!("an array of {:?}, {format:?}", items.is_some()),
        },
        (Some("object"), None) => match &property.values {
            Some(values) => format!("{{}}{}", type_code(definition, values)?),
            None => bail!("an object without values"),
        },
        other => bail!("no code for {other:?}"),
    })
}

/// Checks the protobuf number of the Go tag and the type of the JSON schema against the proto file.
fn agree_on_wire(
    definition: &str,
    property: &Property,
    field: &Field,
    messages: &Messages,
) -> anyhow::Result<()> {
    if field.numbers.is_empty() {
        return Ok(());
    }
    let written = messages
        .wire_type(definition, &field.numbers)
        .with_context(|| format!("the proto file lacks number {:?}", field.numbers))?;
    let element = property.items.as_deref().unwrap_or(property);
    let expected = match (element.type_name(), element.format.as_deref()) {
        (Some("string"), None) => "string",
        (Some("string"), Some("byte")) => "bytes",
        (Some("integer"), Some(format)) => format,
        (Some("boolean"), _) => "bool",
        (Some("number"), _) => "double",
        (Some("object"), _) => "map<",
        _ => return Ok(()), // A message; its name differs by package notation.
    };
    ensure!(written.starts_with(expected), "{expected} here, {written} in the proto file");
    Ok(())
}

fn marker_default(literal: &str) -> anyhow::Result<String> {
    serde_json::from_str::<serde_json::Value>(literal)
        .with_context(|| format!("+default={literal} needs an entry in defaults.txt"))?;
    Ok(format!("={literal}"))
}

fn special(definition: &str) -> Option<&'static str> {
    SPECIAL
        .iter()
        .find(|(suffix, _)| definition.strip_suffix(suffix).is_some_and(|head| head.ends_with('.')))
        .map(|(_, code)| *code)
}

fn short(definition: &str) -> anyhow::Result<&str> {
    definition.strip_prefix("io.k8s.").with_context(|| format!("{definition} is not of Kubernetes"))
}
