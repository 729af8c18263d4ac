//! Functions: their signatures for the checker, and what they do.
//!
//! Each library is a table of functions. A signature is a line of text, `id receiver.(arguments)
//! result`; its id is upstream's, which decides about costs.

mod authorization;
mod conversions;
mod formatting;
mod lists;
mod matching;
pub mod named_format;
mod net;
mod operators;
mod optionals;
pub(crate) mod pattern;
mod quantities;
pub mod semver;
mod sets;
mod signature;
mod strings;
mod times;
pub mod url;

use std::collections::HashMap;
use std::sync::OnceLock;

use crate::failure::Failure;
use crate::types::Type;
use crate::value::{Outcome, Value};

pub use authorization::{Access, Authorizer, Decision, Question};
pub(crate) use conversions::convert;
pub(crate) use formatting::{Clause, Part, clauses};
pub(crate) use matching::{WithRegex, regex_function};

/// A function's body for arguments of any types; `Failure::NoOverload` if it takes none of these.
pub(crate) type Native = for<'a> fn(&[Value<'a>]) -> Outcome<'a>;

/// A row of a library's table.
pub(crate) struct Function {
    pub name: &'static str,
    pub signatures: &'static [&'static str],
    pub call: Native,
}

const fn function(
    name: &'static str,
    signatures: &'static [&'static str],
    call: Native,
) -> Function {
    Function { name, signatures, call }
}

#[derive(Debug)]
pub(crate) struct Overload {
    pub id: &'static str,
    /// Called on its first argument: `text.trim()`.
    pub member: bool,
    pub args: Vec<Type>,
    pub result: Type,
    /// Number of type parameters.
    pub parameters: u32,
    pub call: Native,
    pub known_to: Known,
}

/// The environments that declare a function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Known {
    All,
    /// Those of this minor version of Kubernetes. A new expression gets the function one version later, because the
    /// version before has to read what is stored.
    Since(u32),
    /// Those that make patches.
    Patches,
}

/// For functions that the evaluation handles itself.
pub(crate) fn special<'a>(_: &[Value<'a>]) -> Outcome<'a> {
    Err(Failure::NoOverload)
}

/// The argument of a function that takes one text.
fn only_text<'v>(args: &'v [Value]) -> Result<&'v str, Failure> {
    match args {
        [Value::String(text)] => Ok(text),
        _ => Err(Failure::NoOverload),
    }
}

const LIBRARIES: [&[Function]; 14] = [
    operators::FUNCTIONS,
    conversions::FUNCTIONS,
    times::FUNCTIONS,
    optionals::FUNCTIONS,
    strings::FUNCTIONS,
    matching::FUNCTIONS,
    lists::FUNCTIONS,
    sets::FUNCTIONS,
    net::FUNCTIONS,
    quantities::FUNCTIONS,
    url::FUNCTIONS,
    named_format::FUNCTIONS,
    authorization::FUNCTIONS,
    semver::FUNCTIONS,
];

const LIMITED: [(&str, Known); 9] = [
    ("@sortByAssociatedKeys", Known::Since(34)),
    ("distinct", Known::Since(34)),
    ("flatten", Known::Since(34)),
    ("includes", Known::Since(37)),
    ("jsonpatch.escapeKey", Known::Patches),
    ("lists.range", Known::Since(34)),
    ("reverse", Known::Since(34)),
    ("slice", Known::Since(34)),
    ("sort", Known::Since(34)),
];

type Functions = HashMap<&'static str, Vec<Overload>>;

fn functions() -> &'static Functions {
    static FUNCTIONS: OnceLock<Functions> = OnceLock::new();
    FUNCTIONS.get_or_init(|| {
        let mut functions = Functions::new();
        for function in LIBRARIES.into_iter().flatten() {
            let overloads = functions.entry(function.name).or_default();
            let limit = LIMITED.iter().find(|(name, _)| *name == function.name);
            let known_to = limit.map_or(Known::All, |(_, known)| *known);
            for text in function.signatures {
                let overload = signature::parse(text);
                overloads.push(Overload { call: function.call, known_to, ..overload });
            }
        }
        functions
    })
}

/// The overloads of a function, in upstream's order.
pub(crate) fn overloads(name: &str) -> Option<(&'static str, &'static [Overload])> {
    let (name, overloads) = functions().get_key_value(name)?;
    Some((name, overloads))
}
