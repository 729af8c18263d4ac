//! Rust types for the types of the schema table: the usual one, and the check of a stated one.

use syn::{GenericArgument, PathArguments, Type, parse_quote};

use crate::table::{Field, Kind};

/// The type of a field that is declared as `_`. `None` for objects, whose view has to be named.
pub fn usual(field: &Field) -> Option<Type> {
    let plain = of_kind(&field.kind)?;
    Some(if field.is_pointer { parse_quote!(Option<#plain>) } else { plain })
}

fn of_kind(kind: &Kind) -> Option<Type> {
    Some(match kind {
        Kind::Scalar("string" | "quantity" | "bytes") => parse_quote!(String),
        Kind::Scalar("bool") => parse_quote!(bool),
        Kind::Scalar("int32") => parse_quote!(i32),
        Kind::Scalar("int64") => parse_quote!(i64),
        Kind::Scalar("double") => parse_quote!(f64),
        Kind::Scalar(_) | Kind::Object(_) => return None,
        Kind::List(items) => of_kind(items).map(|item| parse_quote!(Vec<#item>))?,
        Kind::Map(values) => {
            of_kind(values).map(|value| parse_quote!(std::collections::BTreeMap<String, #value>))?
        }
    })
}

/// Result of comparing a Rust type with a type of the table.
pub enum Fit<'a> {
    Yes,
    No,
    /// A type of the program stands for this definition. The compiler checks it if it is a view.
    Named(&'a Type, &'a str),
}

/// Checks that `rust` can hold every value of `kind`. A type that parses a scalar in its own way is trusted.
pub fn fit<'a>(rust: &'a Type, kind: &'a Kind) -> Fit<'a> {
    let (name, last) = head(rust);
    let scalar = |words: &[&str]| match kind {
        Kind::Scalar(word) if words.contains(word) => Fit::Yes,
        _ => Fit::No,
    };
    match (name.as_str(), last, kind) {
        ("Option" | "Box" | "Arc" | "Shared", Some(inner), _) => fit(inner, kind),
        ("Vec" | "BTreeSet" | "[]", Some(inner), Kind::List(items)) => fit(inner, items),
        ("BTreeMap" | "HashMap", Some(inner), Kind::Map(values)) => fit(inner, values),
        ("BTreeMap" | "HashMap", _, Kind::Object(_)) => Fit::Yes,
        ("Vec" | "BTreeSet" | "[]" | "BTreeMap" | "HashMap", ..) => Fit::No,
        ("String" | "str", ..) => scalar(&["string", "quantity", "bytes", "time", "microtime"]),
        ("bool", ..) => scalar(&["bool"]),
        // Validation keeps most numbers in a narrower range than Go's type has.
        ("i32" | "u32" | "u16", ..) => scalar(&["int32"]),
        ("i64" | "u64" | "usize", ..) => scalar(&["int32", "int64"]),
        (_, _, Kind::Object(definition)) => Fit::Named(rust, definition),
        _ => Fit::Yes,
    }
}

/// The name of a type without its path, and its last argument.
pub fn head(rust: &Type) -> (String, Option<&Type>) {
    let segment = match rust {
        Type::Slice(slice) => return ("[]".to_owned(), Some(&slice.elem)),
        Type::Group(group) => return head(&group.elem),
        Type::Path(path) => path.path.segments.last(),
        _ => None,
    };
    let Some(segment) = segment else { return (String::new(), None) };
    let last = match &segment.arguments {
        PathArguments::AngleBracketed(arguments) => match arguments.args.last() {
            Some(GenericArgument::Type(inner)) => Some(inner),
            _ => None,
        },
        _ => None,
    };
    (segment.ident.to_string(), last)
}
