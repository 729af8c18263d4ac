//! kube-proxy's flags, made from the proxy's table of fields.

use std::path::PathBuf;

use anyhow::Context;
use clap::{Arg, ArgMatches, Command};
use findings::Findings;
use proxy::config::{Config, FIELDS};

#[derive(Clone, Debug, clap::Args)]
pub struct Options {
    /// File with a KubeProxyConfiguration; flags override it, and edits take effect within seconds
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Remove the rules of all modes and exit
    #[arg(long)]
    pub cleanup: bool,
    #[command(flatten)]
    fields: Fields,
}

/// The given flags: an index into [`FIELDS`], and a value that it accepts.
#[derive(Clone, Debug)]
struct Fields(Vec<(usize, String)>);

impl Options {
    /// The configuration, and the warning about the file.
    pub fn load(&self) -> anyhow::Result<(Config, Option<String>)> {
        let mut warning = None;
        let mut config = Config {
            healthz: Some(([0, 0, 0, 0], 10256).into()),
            metrics: Some(([127, 0, 0, 1], 10249).into()),
            ..Config::default()
        };
        if let Some(path) = &self.config {
            let text = base::textfile::read(path).context("--config")?;
            let mut findings = Findings::default();
            config = config.with_document(&text, &mut findings);
            let ignored = findings.finish().with_context(|| path.display().to_string())?;
            warning = ignored.warning().map(|warning| format!("{}: {warning}", path.display()));
        }
        for (at, value) in &self.fields.0 {
            (FIELDS[*at].set)(&mut config, value).map_err(anyhow::Error::msg)?;
        }
        Ok((config, warning))
    }
}

impl clap::Args for Fields {
    fn augment_args(command: Command) -> Command {
        let honoured = FIELDS.iter().map(|field| {
            let check = move |text: &str| {
                (field.set)(&mut Config::default(), text).map(|()| text.to_owned())
            };
            let flag = Arg::new(field.path).long(field.flags[0]).visible_aliases(&field.flags[1..]);
            let flag = flag.value_name(field.value).help(field.help).value_parser(check);
            match field.value {
                "BOOL" => flag.num_args(0..=1).require_equals(true).default_missing_value("true"),
                _ => flag,
            }
        });
        command.args(honoured).args_override_self(true)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl clap::FromArgMatches for Fields {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = |at: usize| Some((at, matches.get_one::<String>(FIELDS[at].path)?.clone()));
        Ok(Self((0..FIELDS.len()).filter_map(given).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|fields| *self = fields)
    }
}
