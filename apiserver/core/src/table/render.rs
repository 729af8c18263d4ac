//! Encoder for Tables of `meta.k8s.io`: columns, and one row of cells for each object.
//!
//! Rows are written directly into the response's buffer, so a long list needs no tree of values for
//! the whole table: only one object at a time is parsed.

use std::io::Write;
use std::str::FromStr;
use std::sync::Arc;

use bytes::Bytes;
use objects::object::decode;
use resources::resource::{Column, Resource, TableRow};
use serde_json::{Map, Value, json};

use crate::cache::forms::Shape;
use crate::cache::table_row::{AgingRow, RowTemplate, conditions_into};
use crate::cache::{DamagedObject, Entry};
use crate::registry::Kind;

/// Part of the object that each row includes, by `?includeObject=`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IncludeObject {
    None,
    #[default]
    Metadata,
    Object,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Invalid value: {0:?}: must be 'Metadata', 'Object', 'None', or empty")]
pub struct UnknownIncludeObject(pub String);

impl FromStr for IncludeObject {
    type Err = UnknownIncludeObject;

    fn from_str(text: &str) -> Result<Self, UnknownIncludeObject> {
        match text {
            "" | "Metadata" => Ok(Self::Metadata),
            "None" => Ok(Self::None),
            "Object" => Ok(Self::Object),
            other => Err(UnknownIncludeObject(other.to_owned())),
        }
    }
}

/// Writes tables of one resource for one request.
#[derive(Clone)]
pub struct Renderer<'a> {
    resource: &'a Resource,
    include: IncludeObject,
    /// `v1` or `v1beta1`, as requested.
    version: &'a str,
    /// Unix seconds, for ages.
    now: i64,
}

impl<'a> Renderer<'a> {
    pub fn new(resource: &'a Resource, include: IncludeObject, version: &'a str, now: i64) -> Self {
        Self { resource, include, version, now }
    }

    /// `columnDefinitions` as JSON.
    pub fn columns_json(&self) -> Value {
        self.resource.columns.iter().map(column_json).collect()
    }

    /// Writes a list's table up to its first row. `metadata` is the JSON object of the list's
    /// metadata (`{"resourceVersion":"7"}`).
    pub fn begin_into(&self, out: &mut Vec<u8>, metadata: &str) {
        self.open(out, metadata, &self.columns_json());
    }

    /// One row, without a comma. `revision` becomes the object's resourceVersion, unless it is 0: that
    /// of an object which a dry run created.
    pub fn row_into(&self, out: &mut Vec<u8>, object: &Value, revision: i64) {
        self.cells_into(out, self.resource.cells(object, self.now), object, revision);
    }

    /// All rows of a list, after `arrange` has seen them together.
    pub(super) fn arranged_into(
        &self,
        out: &mut Vec<u8>,
        kind: &Kind,
        entries: &[Arc<Entry>],
        arrange: fn(&mut [TableRow]),
    ) -> Result<(), DamagedObject> {
        let mut rows = Vec::new();
        for entry in entries {
            let object = parse_or_empty(&kind.value(entry)?);
            let cells = self.resource.cells(&object, self.now);
            rows.push(TableRow { object, revision: entry.mod_revision, cells });
        }
        arrange(&mut rows);
        for (index, row) in rows.into_iter().enumerate() {
            if index > 0 {
                out.push(b',');
            }
            self.cells_into(out, row.cells, &row.object, row.revision);
        }
        Ok(())
    }

    fn cells_into(&self, out: &mut Vec<u8>, cells: Vec<Value>, object: &Value, revision: i64) {
        out.extend_from_slice(b"{\"cells\":");
        write_json(out, &cells.into());
        conditions_into(out, self.resource, object);
        self.end_row(out, object, revision);
    }

    fn end_row(&self, out: &mut Vec<u8>, object: &Value, revision: i64) {
        if let Some(included) = self.included(object, revision) {
            out.extend_from_slice(b",\"object\":");
            write_json(out, &included);
        }
        out.push(b'}');
    }

    /// True for the form that kubectl asks for, which is the one that entries keep.
    fn is_kept_form(&self) -> bool {
        (self.include, self.version) == (IncludeObject::Metadata, "v1")
    }

    /// The row of a cached object, in the version of `kind`.
    pub fn cached_row_into(
        &self,
        out: &mut Vec<u8>,
        kind: &Kind,
        entry: &Entry,
    ) -> Result<(), DamagedObject> {
        if kind.row.custom.is_none() && kind.is_stored() {
            return self.entry_into(out, entry);
        }
        if self.is_kept_form() {
            let make = || {
                kind.convert_value(entry).map(|value| self.packed_row(&value, entry.mod_revision))
            };
            let packed = entry.derived.get_or_make(kind.form_key(Shape::TableRow), make)?;
            if let Some(row) = AgingRow::unpack(&packed) {
                row.write(out, self.now);
                return Ok(());
            }
        }
        self.row_into(out, &parse_or_empty(&kind.value(entry)?), entry.mod_revision);
        Ok(())
    }

    /// A whole row as a form; empty if it has to be computed for each reader.
    fn packed_row(&self, value: &[u8], revision: i64) -> Bytes {
        let object = parse_or_empty(value);
        let Some(row) = AgingRow::new(self.resource, &object) else { return Bytes::new() };
        let mut packed = row.pack();
        self.end_row(&mut packed, &object, revision);
        packed.into()
    }

    /// The row of a built-in object in its stored version.
    fn entry_into(&self, out: &mut Vec<u8>, entry: &Entry) -> Result<(), DamagedObject> {
        if self.is_kept_form()
            && let Some(Some(template)) = entry.table_row.get()
        {
            template.write(out, entry, &entry.head()?, self.now);
            return Ok(());
        }
        let value = entry.value()?;
        let template = || {
            let (object, managed) = decode(&value).ok()?;
            RowTemplate::new(self.resource, entry, &value, &object, managed)
        };
        if self.is_kept_form()
            && let Some(template) = entry.table_row.get_or_init(template)
        {
            template.write(out, entry, &value, self.now);
            return Ok(());
        }
        self.row_into(out, &parse_or_empty(&value), entry.mod_revision);
        Ok(())
    }

    /// Writes the end of the table, after the last row.
    pub fn end_into(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(b"]}");
    }

    /// The table of a single object: the response to a GET, or one event of a watch. A watch sends
    /// the columns with its first table only.
    pub fn one_into(&self, out: &mut Vec<u8>, object: &Value, revision: i64, with_columns: bool) {
        self.open_one(out, revision, with_columns);
        self.row_into(out, object, revision);
        self.end_into(out);
    }

    /// The same for a cached object.
    pub fn cached_into(
        &self,
        out: &mut Vec<u8>,
        kind: &Kind,
        entry: &Entry,
        revision: i64,
        with_columns: bool,
    ) -> Result<(), DamagedObject> {
        self.open_one(out, revision, with_columns);
        if revision == entry.mod_revision {
            self.cached_row_into(out, kind, entry)?;
        } else {
            self.row_into(out, &parse_or_empty(&kind.convert_value(entry)?), revision);
        }
        self.end_into(out);
        Ok(())
    }

    fn open_one(&self, out: &mut Vec<u8>, revision: i64, with_columns: bool) {
        let columns = if with_columns { self.columns_json() } else { Value::Null };
        self.open(out, &json!({"resourceVersion": revision.to_string()}).to_string(), &columns);
    }

    /// The table of a bookmark. As upstream it has one row, which includes the object's annotations even if
    /// no objects were asked for: they mark the end of the initial events.
    pub fn bookmark_into(
        &self,
        out: &mut Vec<u8>,
        object: &Value,
        revision: i64,
        with_columns: bool,
    ) {
        let is_marked = object["metadata"].get("annotations").is_some();
        let include = match self.include {
            IncludeObject::None if is_marked => IncludeObject::Metadata,
            include => include,
        };
        Self { include, ..self.clone() }.one_into(out, object, revision, with_columns);
    }

    fn open(&self, out: &mut Vec<u8>, metadata: &str, columns: &Value) {
        write!(
            out,
            "{{\"kind\":\"Table\",\"apiVersion\":\"meta.k8s.io/{}\",\"metadata\":{metadata},\
             \"columnDefinitions\":{columns},\"rows\":[",
            self.version
        )
        .expect("writing to memory cannot fail");
    }

    fn included(&self, object: &Value, revision: i64) -> Option<Value> {
        let mut metadata = match object.get("metadata") {
            Some(Value::Object(metadata)) => metadata.clone(),
            _ => Map::new(),
        };
        if revision != 0 {
            metadata.insert("resourceVersion".into(), revision.to_string().into());
        }
        match self.include {
            IncludeObject::None => None,
            IncludeObject::Metadata => Some(Value::from_iter([
                ("kind", "PartialObjectMetadata".into()),
                ("apiVersion", format!("meta.k8s.io/{}", self.version).into()),
                ("metadata", Value::Object(metadata)),
            ])),
            IncludeObject::Object => {
                let mut whole = object.clone();
                whole["metadata"] = Value::Object(metadata);
                Some(whole)
            }
        }
    }
}

/// An object that cannot be parsed is shown as empty, so that the rest of the table is shown.
fn parse_or_empty(value: &[u8]) -> Value {
    decode(value).map_or_else(|_| json!({}), |(object, _)| object)
}

fn column_json(column: &Column) -> Value {
    json!({
        "name": column.name,
        "type": column.kind,
        "format": column.format,
        "description": column.description,
        "priority": column.priority,
    })
}

fn write_json(out: &mut Vec<u8>, value: &Value) {
    serde_json::to_writer(out, value).expect("a JSON value writes to memory without fail");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resource(plural: &str) -> Arc<Resource> {
        resources::resource::builtin()
            .into_iter()
            .find(|resource| resource.plural == plural)
            .expect("in the table")
    }

    fn read(bytes: &[u8]) -> Value {
        serde_json::from_slice(bytes).expect("a table is JSON")
    }

    fn namespace() -> Value {
        json!({"apiVersion": "v1", "kind": "Namespace",
               "metadata": {"name": "a", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"},
               "status": {"phase": "Active"}})
    }

    const NOW: i64 = 1_767_225_605; // 2026-01-01T00:00:05Z

    #[test]
    fn a_list() {
        let resource = resource("namespaces");
        let renderer = Renderer::new(&resource, IncludeObject::Metadata, "v1", NOW);
        let mut out = Vec::new();
        renderer.begin_into(&mut out, r#"{"resourceVersion":"9"}"#);
        renderer.row_into(&mut out, &namespace(), 7);
        out.push(b',');
        renderer.row_into(&mut out, &namespace(), 8);
        renderer.end_into(&mut out);
        let table = read(&out);
        assert_eq!(table["kind"], "Table");
        assert_eq!(table["apiVersion"], "meta.k8s.io/v1");
        assert_eq!(table["metadata"], json!({"resourceVersion": "9"}));
        assert_eq!(
            table["columnDefinitions"][0],
            json!({"name": "Name", "type": "string", "format": "name",
                   "description": "Name of the object.", "priority": 0})
        );
        assert_eq!(
            table["rows"][0],
            json!({"cells": ["a", "Active", "5s"], "object": {
                "kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1",
                "metadata": {"name": "a", "uid": "u", "resourceVersion": "7",
                             "creationTimestamp": "2026-01-01T00:00:00Z"}}})
        );
        assert_eq!(table["rows"][1]["object"]["metadata"]["resourceVersion"], "8");
    }

    #[test]
    fn kept_rows_age_as_fresh_ones_do() {
        let restarted = json!({"containerStatuses": [{"restartCount": 1,
            "lastState": {"terminated": {"finishedAt": "2026-01-01T00:00:02Z"}}}]});
        for (plural, member, value, kept) in [
            ("pods", "status", json!({"phase": "Failed"}), true),
            ("pods", "status", restarted, false),
            ("jobs", "status", json!({"startTime": "2026-01-01T00:00:00Z"}), false),
            ("events", "lastTimestamp", json!("2026-01-01T00:00:01Z"), false),
        ] {
            let (resource, mut object) = (resource(plural), namespace());
            object[member] = value;
            object["apiVersion"] = resource.api_version().into();
            object["kind"] = json!(resource.kind);
            let entry =
                Entry::read(&resource, &objects::object::encode(&object).into(), 7).unwrap();
            for now in [NOW, NOW + 1, NOW + 100_000] {
                let renderer = Renderer::new(&resource, IncludeObject::Metadata, "v1", now);
                let (mut cached, mut fresh) = (Vec::new(), Vec::new());
                renderer.entry_into(&mut cached, &entry).unwrap();
                renderer.row_into(&mut fresh, &object, 7);
                assert_eq!(read(&cached), read(&fresh));
            }
            assert_eq!(entry.table_row.get().unwrap().is_some(), kept, "{object}");
        }
    }

    #[test]
    fn kept_rows_leave_managed_fields_out_wherever_they_are() {
        let resource = resource("pods");
        let renderer = Renderer::new(&resource, IncludeObject::Metadata, "v1", NOW);
        let own = r#""name":"a","creationTimestamp":"2026-01-01T00:00:00Z""#;
        let managed = r#""managedFields":[{"manager":"m"}]"#;
        for (metadata, kept) in [
            (format!("{own},{managed}"), true),
            (format!("{managed},{own}"), false),
            (format!("{own}, {managed} "), false),
            (format!(r#"{own},"resourceVersion":"3""#), false),
        ] {
            let value = format!(r#"{{"apiVersion":"v1","kind":"Pod","metadata":{{{metadata}}}}}"#);
            let entry = Entry::read(&resource, &value.into(), 7).unwrap();
            let mut row = Vec::new();
            renderer.entry_into(&mut row, &entry).unwrap();
            assert_eq!(entry.table_row.get().unwrap().is_some(), kept, "{metadata}");
            assert_eq!(
                read(&row)["object"]["metadata"],
                json!({"name": "a", "creationTimestamp": "2026-01-01T00:00:00Z", "resourceVersion": "7"})
            );
        }
    }

    #[test]
    fn included_objects() {
        let resource = resource("namespaces");
        let row = |include| {
            let mut out = Vec::new();
            Renderer::new(&resource, include, "v1beta1", NOW).row_into(&mut out, &namespace(), 7);
            read(&out)
        };
        assert_eq!(row(IncludeObject::None).get("object"), None);
        let whole = row(IncludeObject::Object);
        assert_eq!(whole["object"]["kind"], "Namespace");
        assert_eq!(whole["object"]["metadata"]["resourceVersion"], "7");
        assert_eq!(whole["object"]["status"], json!({"phase": "Active"}));
        assert_eq!(row(IncludeObject::Metadata)["object"]["apiVersion"], "meta.k8s.io/v1beta1");
        assert_eq!("".parse(), Ok(IncludeObject::Metadata));
        assert_eq!(
            "All".parse::<IncludeObject>().map_err(|error| error.to_string()),
            Err("Invalid value: \"All\": must be 'Metadata', 'Object', 'None', or empty".into())
        );
    }

    #[test]
    fn a_watch_sends_columns_once() {
        let resource = resource("pods");
        let renderer = Renderer::new(&resource, IncludeObject::None, "v1", NOW);
        let pod = json!({"metadata": {"name": "p"}, "status": {"phase": "Succeeded"}});
        let (mut first, mut second, mut bookmark) = (Vec::new(), Vec::new(), Vec::new());
        renderer.one_into(&mut first, &pod, 4, true);
        renderer.one_into(&mut second, &pod, 5, false);
        let marked = json!({"metadata": {"annotations": {"end": "true"}}});
        renderer.bookmark_into(&mut bookmark, &marked, 6, false);
        assert_eq!(read(&first)["columnDefinitions"].as_array().map(Vec::len), Some(9));
        let second = read(&second);
        assert_eq!(second["columnDefinitions"], Value::Null);
        assert_eq!(second["metadata"]["resourceVersion"], "5");
        assert_eq!(second["rows"][0]["conditions"][0]["type"], "Completed");
        assert_eq!(
            read(&bookmark)["rows"][0]["object"]["metadata"],
            json!({"annotations": {"end": "true"}, "resourceVersion": "6"})
        );
    }

    #[test]
    fn every_resource_has_as_many_cells_as_columns() {
        for resource in resources::resource::builtin() {
            let mut out = Vec::new();
            let renderer = Renderer::new(&resource, IncludeObject::None, "v1", NOW);
            renderer.one_into(&mut out, &namespace(), 1, true);
            let table = read(&out);
            assert_eq!(
                table["columnDefinitions"].as_array().map(Vec::len),
                table["rows"][0]["cells"].as_array().map(Vec::len),
                "{}",
                resource.plural
            );
        }
    }
}
