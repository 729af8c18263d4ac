//! `coracle test report` and `coracle test quiet`, and the file of `coracle run --report`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use base::file::{PUBLIC, Survives};

use super::model::{Report, UserKind};
use super::recorder::Wait;
use super::{html, role, text};
use crate::ControlClient;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Form {
    /// Tables and the last changes
    Text,
    /// Everything that was recorded
    Json,
    /// One page with a timeline
    Html,
    /// The smallest roles that would have sufficed, with their bindings
    Role,
    /// The summary that `coracle run` prints after a failure; the kits add it to a failed test
    #[value(hide = true)]
    Summary,
}

impl Form {
    fn render(self, report: &Report) -> anyhow::Result<String> {
        match self {
            Self::Text => Ok(text::whole(report)),
            Self::Json => Ok(serde_json::to_string_pretty(report)? + "\n"),
            Self::Html => html::page(report),
            Self::Role => role::yaml(report),
            Self::Summary => Ok(text::summary(report)),
        }
    }
}

#[derive(Debug, clap::Args)]
pub struct ReportCommand {
    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Form::Text)]
    output: Form,
    /// Show only the requests of this user
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// Begin a new record, for all users, after this report
    #[arg(long)]
    clear: bool,
}

impl ReportCommand {
    pub fn run(&self, client: &ControlClient) -> anyhow::Result<()> {
        let mut report: Report =
            if self.clear { client.post("/report/take", &())? } else { client.get("/report")? };
        if let Some(user) = &self.user {
            warn_if_unknown(&report, user);
            report.keep(user);
        }
        print!("{}", self.output.render(&report)?);
        Ok(())
    }
}

/// No error, since a test may well expect that a user has done nothing.
fn warn_if_unknown(report: &Report, user: &str) {
    if report.users.iter().all(|known| known.name != user) {
        let outside = report.users.iter().filter(|known| known.kind != UserKind::BuiltIn);
        let names = Vec::from_iter(outside.map(|known| known.name.as_str()));
        eprintln!("warning: --user {user} has made no request; these have: {names:?}");
    }
}

#[derive(Debug, clap::Args)]
pub struct QuietCommand {
    /// Time without a request that counts as quiet
    #[arg(long = "for", value_name = "DURATION", default_value = "200ms", value_parser = base::duration::parse)]
    period: Duration,
    /// Fail after this time, and name who keeps writing
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = base::duration::parse)]
    timeout: Duration,
}

impl QuietCommand {
    pub fn run(&self, client: &ControlClient) -> anyhow::Result<()> {
        ensure!(self.period < self.timeout, "--timeout has to be longer than --for");
        client.post("/quiet", &Wait { period: self.period, limit: self.timeout })
    }
}

/// A file for the report, whose extension chooses the form.
#[derive(Clone, Debug)]
pub struct ReportFile {
    path: PathBuf,
    form: Form,
}

impl ReportFile {
    /// A value parser for clap.
    pub fn parse(text: &str) -> Result<Self, String> {
        let path = PathBuf::from(text);
        let form = match path.extension().and_then(|extension| extension.to_str()) {
            Some("html" | "htm") => Form::Html,
            Some("json") => Form::Json,
            Some("txt") => Form::Text,
            Some("yaml" | "yml") => Form::Role,
            _ => return Err("end the name in .html, .json, .txt, or .yaml for the role".to_owned()),
        };
        Ok(Self { path: output_file(text)?, form })
    }

    pub fn write(&self, report: &Report) -> anyhow::Result<()> {
        write_file(&self.path, &self.form.render(report)?)
    }
}

/// A value parser for clap. It looks at the directory, so that no suite runs in vain.
pub fn output_file(text: &str) -> Result<PathBuf, String> {
    let directory = base::file::parent(Path::new(text));
    match directory.is_dir() {
        true => Ok(text.into()),
        false => Err(format!("{} is not a directory; create it first", directory.display())),
    }
}

pub fn write_file(path: &Path, text: &str) -> anyhow::Result<()> {
    base::file::replace(path, text.as_bytes(), PUBLIC, Survives::ProcessCrash)
        .with_context(|| format!("cannot write {}", path.display()))
}
