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

#[cfg(test)]
mod tests {
    use settings::key;

    use crate::cli::{self, Cli};
    use crate::node::Command;

    #[test]
    fn a_flag_turns_off_the_switch_of_a_file() -> anyhow::Result<()> {
        let file = tempfile::NamedTempFile::new()?;
        let text = "{apiVersion: coracle.io/v1alpha1, kind: Cluster, flags: {memory: true, ingress: true}}";
        std::fs::write(&file, text)?;
        let config = key!("config").flag(file.path().display());
        let words =
            ["coracle", "up", "-d", &config, "--memory=false"].map(std::ffi::OsString::from);
        let cli::Command::Node(command) = Cli::read(&words)?.command else {
            panic!("no command of a node")
        };
        let Command::Up(up) = *command else { panic!("another command") };
        assert_eq!(
            up.given.resolve()?.record.values.words(),
            ["--ingress", "--runtime=containers"]
        );
        Ok(())
    }
}
