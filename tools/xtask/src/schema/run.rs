//! The `schema` command of xtask, which `lib/kubernetes/update` runs.

use super::{defaults, emit, fetch, golang, proto};

#[derive(clap::Args)]
pub struct Arguments {
    /// The release of Kubernetes, as v1.MINOR.PATCH
    release: String,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let definitions = fetch::definitions(&arguments.release)?;
    let modules = fetch::modules(&arguments.release)?;
    let structs = golang::Structs::read(&modules)?;
    let messages = proto::Messages::read(&modules)?;
    let defaults = defaults::Defaults::parse(defaults::TABLE)?;
    print!("{}", emit::table(&definitions, &structs, &messages, defaults)?);
    Ok(())
}
