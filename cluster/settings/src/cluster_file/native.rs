//! The fields of `coracle.yaml`. `flags` takes every setting, and the others are names for the usual ones.

use serde_json::Value;

use super::flags::Flags;
use super::parts::Part;
use crate::declaration::{FileField, outlines};
use crate::{Key, key};

pub const API_VERSION: &str = "coracle.io/v1alpha1";

#[derive(Clone, Copy)]
pub(super) enum Shape {
    /// Read before the others.
    Head,
    /// A value of this flag.
    One(Key<'static>),
    /// A list of them.
    Each(Key<'static>),
    /// `false` sets this switch.
    Unless(Key<'static>),
    /// A number, or a list with [`NODE_FIELDS`].
    Nodes,
    /// A map whose entries, with `=`, are values of this flag.
    Pairs(Key<'static>),
    /// A map of flags of the command.
    Flags,
    /// A map of flags of upstream's program.
    Arguments(Part),
}

use Shape::{Arguments, Each, Head, Nodes, One, Pairs, Unless};

/// The fields that stand for no single setting.
const STRUCTURE: &[(&str, Shape)] = &[
    ("$schema", Head),
    ("apiVersion", Head),
    ("kind", Head),
    ("name", Head),
    ("nodes", Nodes),
    ("apiServer.args", Arguments(Part::ApiServer)),
    ("controllerManager.args", Arguments(Part::Controllers)),
    ("kubelet.args", Arguments(Part::Kubelet)),
    ("proxy.args", Arguments(Part::Proxy)),
    ("scheduler.args", Arguments(Part::Scheduler)),
    ("flags", Shape::Flags),
];

/// The fields of an entry in `nodes`.
pub(super) const NODE_FIELDS: &[(&str, Shape)] = &[
    ("labels", Pairs(key!("node-label"))),
    ("mounts", Each(key!("mount"))),
    ("ports", Each(key!("publish"))),
    ("taints", Each(key!("node-taint"))),
];

/// All fields of the file, by their paths.
pub(super) fn fields() -> Vec<(&'static str, Shape)> {
    let declared = outlines().iter().filter_map(|setting| {
        let key = setting.key();
        Some(match setting.file? {
            FileField::One(path) => (path, One(key)),
            FileField::Each(path) => (path, Each(key)),
            FileField::Unless(path) => (path, Unless(key)),
            FileField::Pairs(path) => (path, Pairs(key)),
        })
    });
    STRUCTURE.iter().copied().chain(declared).collect()
}

pub(super) fn translate(document: &Value, flags: &mut Flags) {
    Reader { flags, fields: &fields(), place: String::new(), suffix: String::new() }
        .section("", document);
}

struct Reader<'a> {
    flags: &'a mut Flags,
    fields: &'a [(&'static str, Shape)],
    /// The start of the paths of `fields` in the file.
    place: String,
    /// The ending of values that are for one node.
    suffix: String,
}

impl Reader<'_> {
    /// `prefix` is empty, or a path with a dot at its end.
    fn section(&mut self, prefix: &str, section: &Value) {
        let own = format!("{}{prefix}", self.place);
        for (key, value) in self.entries(own.trim_end_matches('.'), section) {
            let path = format!("{prefix}{key}");
            let (field, below) = (format!("{}{path}", self.place), format!("{path}."));
            let fields = self.fields;
            match fields.iter().find(|(known, _)| *known == path) {
                Some(_) if value.is_null() => {}
                Some((_, shape)) => self.read(&field, *shape, value),
                None if fields.iter().any(|(known, _)| known.starts_with(&below)) => {
                    self.section(&below, value)
                }
                None => {
                    let sections = fields.iter().filter_map(|(known, _)| known.split('.').next());
                    let known = fields.iter().map(|(known, _)| *known).chain(sections);
                    let mut own = findings::Findings::default();
                    own.unknown(&path, known);
                    self.flags.findings.include(self.place.trim_end_matches('.'), own);
                }
            }
        }
    }

    fn read(&mut self, field: &str, shape: Shape, value: &Value) {
        match (shape, value) {
            (Head, _) | (Unless(_), Value::Bool(true)) => {}
            (One(name), _) => self.add(field, name, "", value),
            (Each(name), _) => self.add_each(field, name, "", value),
            (Unless(name), Value::Bool(false)) => self.flags.add(field, name, "true"),
            (Unless(_), _) => self.flags.findings.refuse(field, "true or false is expected"),
            (Nodes, Value::Array(nodes)) => self.nodes(nodes),
            (Nodes, _) => self.add(field, key!("nodes"), "", value),
            (Pairs(name), _) => {
                for (key, value) in self.entries(field, value) {
                    self.add_each(&format!("{field}.{key}"), name, &format!("{key}="), value);
                }
            }
            (Shape::Flags, _) => {
                for (key, value) in self.entries(field, value) {
                    self.add_each(
                        &format!("{field}.{key}"),
                        Key::unchecked(key.trim_start_matches('-')),
                        "",
                        value,
                    );
                }
            }
            (Arguments(part), _) => {
                for (key, value) in self.entries(field, value) {
                    let field = format!("{field}.{key}");
                    let items = each(value).iter().filter_map(|one| self.flags.scalar(&field, one));
                    let value = items.collect::<Vec<_>>().join(",");
                    self.flags.add_argument(&field, part, key.trim_start_matches('-'), &value);
                }
            }
        }
    }

    fn nodes(&mut self, nodes: &[Value]) {
        self.flags.add("nodes", key!("nodes"), &nodes.len().to_string());
        for (index, node) in nodes.iter().enumerate() {
            let (place, suffix) = (format!("nodes[{index}]."), format!("@{}", index + 1));
            Reader { flags: &mut *self.flags, fields: NODE_FIELDS, place, suffix }
                .section("", node);
        }
    }

    fn add(&mut self, field: &str, name: Key, prefix: &str, value: &Value) {
        if let Some(value) = self.flags.scalar(field, value) {
            self.flags.add(field, name, &format!("{prefix}{value}{}", self.suffix));
        }
    }

    fn add_each(&mut self, field: &str, name: Key, prefix: &str, value: &Value) {
        let Value::Array(items) = value else { return self.add(field, name, prefix, value) };
        for (index, item) in items.iter().enumerate() {
            self.add(&format!("{field}[{index}]"), name, prefix, item);
        }
    }

    /// The entries of a map. Null has none.
    fn entries<'v>(&mut self, field: &str, map: &'v Value) -> Vec<(&'v String, &'v Value)> {
        if !map.is_object() && !map.is_null() {
            self.flags
                .findings
                .refuse(field, "a map is expected, with lines of the form name: value");
        }
        map.as_object().into_iter().flatten().collect()
    }
}

/// The items of a list, or a single value as one.
fn each(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}
