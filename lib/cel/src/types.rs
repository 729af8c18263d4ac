//! Types, as the checker infers them.

use std::fmt;
use std::sync::Arc;

use crate::schema::Schema;

#[derive(Clone, Debug, PartialEq)]
pub enum Type {
    /// Known only when the expression runs.
    Dyn,
    Null,
    Bool,
    Int,
    Uint,
    Double,
    String,
    Bytes,
    Timestamp,
    Duration,
    List(Arc<Type>),
    Map(Arc<Type>, Arc<Type>),
    Object(Object),
    /// A type of Kubernetes' libraries.
    Library(Library),
    Optional(Arc<Type>),
    /// The type of a type.
    Type(Arc<Type>),
    /// A type parameter of a function, or one that is not yet inferred.
    Parameter(u32),
    /// Of a part with an error, which is reported elsewhere; fits everywhere.
    Error,
}

/// An object with declared fields. Two are the same type if their names are the same: the name of a
/// variable's type and the path of fields from there.
#[derive(Clone)]
pub struct Object {
    pub name: Arc<str>,
    pub schema: Schema,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    Quantity,
    Url,
    Semver,
    Format,
    Ip,
    Cidr,
    Authorizer,
    PathCheck,
    GroupCheck,
    ResourceCheck,
    /// Of an authorizer.
    Decision,
}

impl Library {
    pub const ALL: [Library; 11] = [
        Library::Quantity,
        Library::Url,
        Library::Semver,
        Library::Format,
        Library::Ip,
        Library::Cidr,
        Library::Authorizer,
        Library::PathCheck,
        Library::GroupCheck,
        Library::ResourceCheck,
        Library::Decision,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Library::Quantity => "kubernetes.Quantity",
            Library::Url => "kubernetes.URL",
            Library::Semver => "kubernetes.Semver",
            Library::Format => "kubernetes.NamedFormat",
            Library::Ip => "net.IP",
            Library::Cidr => "net.CIDR",
            Library::Authorizer => "kubernetes.authorization.Authorizer",
            Library::PathCheck => "kubernetes.authorization.PathCheck",
            Library::GroupCheck => "kubernetes.authorization.GroupCheck",
            Library::ResourceCheck => "kubernetes.authorization.ResourceCheck",
            Library::Decision => "kubernetes.authorization.Decision",
        }
    }

    /// Whether upstream declares it as an object (without fields), and not as an opaque type.
    pub fn is_object(self) -> bool {
        !matches!(self, Library::Ip | Library::Cidr)
    }
}

impl PartialEq for Object {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl fmt::Debug for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl Type {
    pub fn list(element: Type) -> Self {
        Type::List(Arc::new(element))
    }

    pub fn map(key: Type, value: Type) -> Self {
        Type::Map(Arc::new(key), Arc::new(value))
    }

    pub fn optional(value: Type) -> Self {
        Type::Optional(Arc::new(value))
    }

    pub fn of_type(self) -> Self {
        Type::Type(Arc::new(self))
    }

    /// The name in errors of the checker.
    pub(crate) fn checked(&self) -> Checked<'_> {
        Checked(self)
    }

    fn write(&self, f: &mut fmt::Formatter<'_>, checked: bool) -> fmt::Result {
        let nested = |parameter: &Type, f: &mut fmt::Formatter<'_>| parameter.write(f, checked);
        let name = match self {
            Type::Dyn => "dyn",
            Type::Null if checked => "null",
            Type::Null => "null_type",
            Type::Bool => "bool",
            Type::Int => "int",
            Type::Uint => "uint",
            Type::Double => "double",
            Type::String => "string",
            Type::Bytes => "bytes",
            Type::Timestamp if checked => "timestamp",
            Type::Timestamp => "google.protobuf.Timestamp",
            Type::Duration if checked => "duration",
            Type::Duration => "google.protobuf.Duration",
            Type::Error => "!error!",
            Type::Object(object) => &object.name,
            Type::Library(library) => library.name(),
            Type::List(element) => {
                f.write_str("list(")?;
                nested(element, f)?;
                ")"
            }
            Type::Map(key, value) => {
                f.write_str("map(")?;
                nested(key, f)?;
                f.write_str(", ")?;
                nested(value, f)?;
                ")"
            }
            Type::Optional(value) => {
                f.write_str("optional_type(")?;
                nested(value, f)?;
                ")"
            }
            Type::Type(value) => {
                f.write_str("type(")?;
                nested(value, f)?;
                ")"
            }
            Type::Parameter(number) => return write!(f, "_var{number}"),
        };
        f.write_str(name)
    }
}

/// The name that errors about results have: `must evaluate to bool but got int`.
impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, false)
    }
}

pub(crate) struct Checked<'a>(&'a Type);

impl fmt::Display for Checked<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.write(f, true)
    }
}
