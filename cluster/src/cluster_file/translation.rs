//! The flags that a file stands for.

use std::path::Path;

use objects::decode::{Format, decode};

use crate::exit::Usage;

#[derive(Debug, Default)]
pub struct Translation {
    /// Name of the cluster, if the file has one. It is not among the flags.
    pub name: Option<String>,
    /// Flags of `coracle up`, each one word (`--nodes=3`), with absolute paths.
    pub flags: Vec<String>,
    /// Settings that have no effect here, for the caller to print after `warning: `.
    pub warnings: Vec<String>,
}

/// Reads a file of either kind; `-` is standard input. The error lists all mistakes.
pub fn read(path: &Path) -> Result<Translation, Usage> {
    let text = base::textfile::read(path).map_err(|error| Usage(base::error::chain(&error)))?;
    let decoded = decode(Format::Yaml, text.as_bytes());
    let object = decoded.map_err(|error| Usage(format!("{}: {error}", path.display())))?.object;
    Ok(Translation { name: object["name"].as_str().map(str::to_owned), ..Translation::default() })
}
