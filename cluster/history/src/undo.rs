//! The command `coracle undo`.

use std::time::Duration;

use apiserver::history::api::{Plan, Undo};
use local::exit::Usage;
use local::output::OutputFlag;

use crate::access::{self, Access, Opened};
use crate::connection::{Error, path};
use crate::plan::{Consent, Course};
use crate::text::Colours;

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The number of a change, as `coracle history` shows it, or an object for its latest change: deployment/web
    #[arg(value_name = "CHANGE|KIND/NAME", num_args = 1..=2, required_unless_present = "release")]
    target: Vec<String>,
    /// Take back Helm's latest install, upgrade, rollback or uninstall of this release
    #[arg(long, value_name = "NAME", conflicts_with = "target")]
    release: Option<String>,
    #[command(flatten)]
    access: Access,
    /// Only show the plan
    #[arg(long)]
    dry_run: bool,
    /// Override what has changed since, and leave out what cannot come back
    #[arg(long)]
    force: bool,
    /// Do not ask
    #[arg(short, long)]
    yes: bool,
    /// Time to wait for a deletion that is under way, and for a server
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = settings::flags::duration)]
    timeout: Duration,
    #[command(flatten)]
    format: OutputFlag,
    #[command(flatten)]
    colours: Colours,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let Arguments { target, release, dry_run, force, yes, timeout, format, colours, .. } =
        arguments;
    let mut undo = Undo { release: release.clone(), ..Undo::default() };
    match &target[..] {
        [number] if !number.contains('/') => {
            let wrong =
                |_| Usage(format!("{number:?} is neither the number of a change nor KIND/NAME"));
            undo.change = Some(number.parse().map_err(wrong)?);
        }
        words => undo.object = access::object(words)?,
    }
    let Opened { connection, namespace } = arguments.access.open()?;
    let namespace = undo.object.as_deref().and_then(access::as_namespace).unwrap_or(&namespace);
    let path = path(namespace, "undos", &[]);
    let consent = Consent { dry_run: *dry_run, force: *force, yes: *yes };
    let course =
        Course { consent, timeout: *timeout, is_json: format.is_json(), colours: *colours };
    let is_numbered = undo.change.is_some();
    let ask = |options, shown: Option<i64>| {
        let asked = connection
            .post(&path, &Undo { change: shown.or(undo.change), options, ..undo.clone() });
        if is_numbered {
            check_namespace(asked, arguments.access.namespace.as_deref())
        } else {
            asked
        }
    };
    course.follow(&ask, None)
}

/// A number names a change in any namespace, so `-n` guards against a wrong one, and chooses the Role that counts.
fn check_namespace(asked: Result<Plan, Error>, given: Option<&str>) -> Result<Plan, Error> {
    let plan = asked.map_err(|error| match error {
        Error::UndosForbidden(message) if given.is_none() => Error::Refused {
            code: 403,
            message: format!("{message}; -n names the change's namespace"),
        },
        other => other,
    })?;
    let object = plan.change.as_ref().map(|change| &change.object);
    let scope = object.map(|it| if it.is("", "namespaces") { &it.name } else { &it.namespace });
    match (scope.filter(|scope| !scope.is_empty()), given) {
        (Some(scope), Some(given)) if scope != given => Err(Error::Refused {
            code: 400,
            message: format!("that change is in the namespace {scope}, not in {given}"),
        }),
        _ => Ok(plan),
    }
}
