//! The declarations that an expression can refer to.

use std::sync::Arc;

use crate::check::{self, Reference};
use crate::error::Error;
use crate::library::Known;
use crate::program::Program;
use crate::schema::{Field, Schema};
use crate::syntax::macros::Macros;
use crate::syntax::parser;
use crate::types::Type;

/// The type of a variable's objects that have no name of their own. Upstream puts digits of the time
/// behind `selfType`.
const OBJECT: &str = "selfType0";

const TYPES: [(&str, Type); 12] = [
    ("bool", Type::Bool),
    ("bytes", Type::Bytes),
    ("double", Type::Double),
    ("google.protobuf.Duration", Type::Duration),
    ("google.protobuf.Timestamp", Type::Timestamp),
    ("int", Type::Int),
    ("null_type", Type::Null),
    ("string", Type::String),
    ("type", Type::Dyn),
    ("uint", Type::Uint),
    ("net.IP", Type::Library(crate::types::Library::Ip)),
    ("net.CIDR", Type::Library(crate::types::Library::Cidr)),
];

#[derive(Clone, Debug, Default)]
pub struct Environment {
    variables: Vec<Variable>,
    stored: bool,
    patches: bool,
    macros: Macros,
}

#[derive(Clone, Debug)]
pub(crate) struct Variable {
    pub name: Arc<str>,
    pub schema: Schema,
    /// The variable holds an optional value.
    pub optional: bool,
}

impl Environment {
    /// For new expressions: with the functions that the previous Kubernetes release knows too.
    pub fn new() -> Self {
        Self::default()
    }

    /// For expressions that are stored already: with all functions.
    pub fn stored() -> Self {
        Self { stored: true, ..Self::default() }
    }

    /// Declares a variable. Its name can have dots.
    pub fn variable(self, name: &str, schema: Schema) -> Self {
        self.declare(name, schema, false)
    }

    /// Declares a variable that may have no value: `oldSelf.hasValue()`.
    pub fn optional_variable(self, name: &str, schema: Schema) -> Self {
        self.declare(name, schema, true)
    }

    fn declare(mut self, name: &str, schema: Schema, optional: bool) -> Self {
        self.variables.push(Variable { name: name.into(), schema, optional });
        self
    }

    /// Lets expressions make patches: `Object{spec: Object.spec{replicas: 1}}`, `JSONPatch{op: "add"}`.
    pub fn with_patches(self) -> Self {
        Self { patches: true, ..self }
    }

    /// Lets expressions name values: `cel.bind(name, value, expression)`. Device selectors can.
    pub fn with_bind(self) -> Self {
        Self { macros: Macros { bind: true }, ..self }
    }

    pub fn compile(&self, text: &str) -> Result<Program, Error> {
        let invalid = |faults| Error::invalid(text, faults);
        let tree = parser::parse(text, self.macros).map_err(invalid)?;
        let checked = check::check(self, tree).map_err(invalid)?;
        Program::new(self, checked)
    }

    pub(crate) fn variables(&self) -> &[Variable] {
        &self.variables
    }

    pub(crate) fn knows(&self, function: Known) -> bool {
        match function {
            Known::All => true,
            Known::Since(minor) => {
                minor + u32::from(!self.stored) <= base::version::Minor::current().number()
            }
            Known::Patches => self.patches,
        }
    }

    /// A variable or a type.
    pub(crate) fn resolve(&self, name: &str) -> Option<(Type, Reference)> {
        if let Some(index) = self.variables.iter().position(|variable| &*variable.name == name) {
            return Some((self.variables[index].kind(), Reference::Global(index)));
        }
        let kind = match name {
            "list" => Type::list(Type::Dyn),
            "map" => Type::map(Type::Dyn, Type::Dyn),
            "optional_type" => Type::optional(Type::Dyn),
            name => match TYPES.iter().find(|(known, _)| *known == name) {
                Some((_, kind)) => kind.clone(),
                None => self.object(name)?.type_at(name),
            },
        };
        Some((kind.of_type(), Reference::Type(name.to_owned().into())))
    }

    /// A type of which expressions can make objects.
    pub(crate) fn object(&self, name: &str) -> Option<Schema> {
        if !self.patches {
            return None;
        }
        match name {
            "JSONPatch" => {
                let text = |name| Field::new(name, Schema::string());
                let mut fields: Vec<Field> = ["op", "from", "path"].into_iter().map(text).collect();
                fields.push(Field::new("value", Schema::any()));
                Some(Schema::named_object(name, fields))
            }
            name if name == "Object" || name.starts_with("Object.") => {
                Some(Schema::open_object(Some(name)))
            }
            _ => None,
        }
    }
}

impl Variable {
    fn kind(&self) -> Type {
        let kind = self.schema.type_at(OBJECT);
        if self.optional { Type::optional(kind) } else { kind }
    }
}
