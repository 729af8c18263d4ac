//! The command line of `coracle up`.

use settings::Given;
use settings::cluster::Settings;

#[derive(Debug, clap::Args)]
pub struct UpArguments {
    #[command(flatten)]
    launch: operate::cluster::Launch,
    #[command(flatten)]
    given: Given<Settings>,
}

pub fn run(UpArguments { launch, given }: UpArguments) -> anyhow::Result<()> {
    let resolved = given.resolve()?;
    if launch.detach {
        run_process::logging::start(&resolved.record.values.part()?);
        return launch.detach(resolved);
    }
    super::command::serve(&launch.in_foreground(resolved)?, |record| {
        run::up::run(record, operate::cluster::renew_contexts)
    })
}
