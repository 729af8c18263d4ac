//! The commands `coracle test rules …`, and the reading of a rules file.

use std::path::{Path, PathBuf};

use anyhow::Context;
use findings::Refusals;
use objects::decode::{Format, decode};
use serde_json::Value;

use crate::ControlClient;

#[derive(Debug, clap::Subcommand)]
pub enum RulesCommand {
    /// Replace the lists of rules that a YAML or JSON document has
    Set {
        /// The document, or - for standard input
        file: PathBuf,
    },
    /// Print the active rules, as JSON that `set` takes
    Show,
    /// Remove all rules
    Clear,
}

impl RulesCommand {
    pub fn run(&self, client: &ControlClient) -> anyhow::Result<()> {
        match self {
            Self::Set { file } => client.post::<Value>("/rules", &read(file)?).map(drop),
            Self::Show => local::output::json(&client.get::<Value>("/rules")?),
            Self::Clear => client.delete("/rules"),
        }
    }
}

/// The document in a file; `-` is standard input.
pub fn read(file: &Path) -> anyhow::Result<Value> {
    let text = match file == Path::new("-") {
        true => base::textfile::read_from(std::io::stdin(), "standard input")?,
        false => base::textfile::read(file)?,
    };
    parse(&text).with_context(|| file.display().to_string())
}

pub fn parse(text: &str) -> Result<Value, Refusals> {
    let document =
        decode(Format::Yaml, text.as_bytes()).map_err(|error| Refusals::of("", error))?;
    match document.duplicate_fields.first() {
        Some(field) => Err(Refusals::of(field, "it is given twice")),
        None => Ok(document.object),
    }
}
