//! Names, types and presence of fields in the schema table.
//!
//! `objects::schema` has the table's full reader, but cannot be used by its own macro.

pub struct Definition {
    /// As in the table: `api.core.v1.Pod`.
    pub name: &'static str,
    pub fields: Vec<Field>,
}

pub struct Field {
    pub name: &'static str,
    pub kind: Kind,
    /// True if Go tells an absent value from the zero value.
    pub is_pointer: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Kind {
    /// A word of the table: `string`, `int32`, `quantity`.
    Scalar(&'static str),
    Object(String),
    List(Box<Kind>),
    Map(Box<Kind>),
}

/// The one definition whose name is `suffix`, or ends with a dot and `suffix`.
pub fn definition(suffix: &str) -> Result<Definition, String> {
    let dotted = format!(".{suffix}");
    let blocks = kubernetes::SCHEMA.iter().flat_map(|text| text.split("\n# ").skip(1));
    let named = blocks.filter_map(|block| Some((block.split([' ', '\n']).next()?, block)));
    let found: Vec<_> =
        named.filter(|(name, _)| *name == suffix || name.ends_with(&dotted)).collect();
    match found[..] {
        [(name, block)] => {
            let lines = block.lines().skip(1).filter(|line| !line.starts_with("//"));
            Ok(Definition { name, fields: lines.filter_map(|line| field(name, line)).collect() })
        }
        [] => Err(format!("the schema table has no definition {suffix}")),
        _ => {
            let names: Vec<_> = found.iter().map(|(name, _)| *name).collect();
            Err(format!("{suffix} is ambiguous: {}", names.join(", ")))
        }
    }
}

fn field(definition: &str, line: &'static str) -> Option<Field> {
    let mut words = line.split(' ');
    let (name, kind, presence) = (words.next()?, words.nth(1)?, words.next()?);
    let (package, _) = definition.rsplit_once('.')?;
    Some(Field { name, kind: Kind::read(package, kind), is_pointer: presence.starts_with('p') })
}

impl Kind {
    fn read(package: &str, word: &'static str) -> Self {
        if let Some(items) = word.strip_prefix("[]") {
            Self::List(Box::new(Self::read(package, items)))
        } else if let Some(values) = word.strip_prefix("{}") {
            Self::Map(Box::new(Self::read(package, values)))
        } else if word.starts_with('.') {
            Self::Object(format!("{package}{word}"))
        } else if word.contains('.') {
            Self::Object(word.to_owned())
        } else {
            Self::Scalar(word)
        }
    }
}

impl std::fmt::Display for Kind {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Scalar(word) => out.write_str(word),
            Self::Object(name) => out.write_str(name),
            Self::List(items) => write!(out, "a list of {items}"),
            Self::Map(values) => write!(out, "a map of {values}"),
        }
    }
}
