//! The command `coracle undo`.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use apiserver::history::api::{Moment, Options, Plan, Undo};
use local::exit::Usage;
use local::output::{OutputFlag, printable};

use crate::access::{self, Access, Opened};
use crate::connection::{Error, path};
use crate::healthy::{self, Subject, Way};
use crate::plan::{Consent, Course};
use crate::text::Colours;
use crate::time;

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The number of a change, as `coracle history` shows it, or an object for its latest change: deployment/web
    #[arg(value_name = "CHANGE|KIND/NAME", num_args = 1..=2, required_unless_present_any = ["release", "to", "all_namespaces"])]
    target: Vec<String>,
    /// Take back Helm's latest install, upgrade, rollback or uninstall of this release
    #[arg(long, value_name = "NAME", conflicts_with = "target")]
    release: Option<String>,
    /// Take the namespace, the object or the release back to this time: healthy (when it last worked), 10m, 14:05, or a time that `coracle history` shows
    #[arg(long, value_name = "TIME", value_parser = destination)]
    to: Option<Destination>,
    /// With --to, take the whole cluster back
    #[arg(short = 'A', long, requires = "to", conflicts_with_all = ["namespace", "target", "release"])]
    all_namespaces: bool,
    /// Take back only the change of this one object, and not the rest of its command
    #[arg(long, conflicts_with_all = ["release", "to"])]
    only: bool,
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
    /// Do not wait until the workloads are ready
    #[arg(long)]
    no_wait: bool,
    /// Time to wait for a deletion that is under way, for a server, and for the workloads
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = settings::flags::duration)]
    timeout: Duration,
    #[command(flatten)]
    format: OutputFlag,
    #[command(flatten)]
    colours: Colours,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Destination {
    Healthy,
    Time(time::Moment),
}

fn destination(text: &str) -> Result<Destination, String> {
    if text == "healthy" {
        return Ok(Destination::Healthy);
    }
    time::parse(text)
        .map(Destination::Time)
        .map_err(|error| format!("{error}, or the word healthy"))
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let Arguments { target, release, dry_run, force, yes, timeout, format, colours, .. } =
        arguments;
    let mut undo = Undo { release: release.clone(), only: arguments.only, ..Undo::default() };
    match &target[..] {
        [number] if !number.contains('/') => {
            let wrong =
                |_| Usage(format!("{number:?} is neither the number of a change nor KIND/NAME"));
            undo.change = Some(number.parse().map_err(wrong)?);
        }
        words => undo.object = access::object(words)?,
    }
    if undo.change.is_some() && arguments.to.is_some() {
        return Err(Usage(
            "--to takes a namespace or KIND/NAME back, and not a numbered change".to_owned(),
        )
        .into());
    }
    if arguments.all_namespaces && arguments.to == Some(Destination::Healthy) {
        return Err(Usage("--to healthy takes KIND/NAME, --release or a namespace back, and not the whole cluster".to_owned()).into());
    }
    let Opened { connection, namespace, .. } = arguments.access.open()?;
    let namespace =
        undo.object.as_deref().and_then(access::as_namespace).unwrap_or(&namespace).to_owned();
    let path = path(if arguments.all_namespaces { "" } else { &namespace }, "undos", &[]);
    let consent = Consent {
        dry_run: *dry_run,
        force: *force,
        yes: *yes,
        no_wait: arguments.no_wait,
        timeout: *timeout,
    };
    let course = Course {
        consent,
        connection: &connection,
        is_json: format.is_json(),
        colours: *colours,
        failing: &[],
        find_hindrances: None,
    };
    let object = undo.object.clone().filter(|object| access::as_namespace(object).is_none());
    match arguments.to {
        Some(Destination::Time(to)) => {
            return go_back(&course, to, &path, &Undo { object, ..undo });
        }
        Some(Destination::Healthy) => {
            let subject =
                object.as_deref().map(Subject::Object).or(release.as_deref().map(Subject::Release));
            match healthy::find(&connection, &namespace, subject.unwrap_or(Subject::Namespace))? {
                Way::Back(way) => {
                    let path = crate::connection::path(&way.namespace, "undos", &[]);
                    let course = Course { failing: &way.failing, ..course };
                    return go_back(&course, time::Moment::At(way.time), &path, &way.undo);
                }
                Way::Works => {
                    eprintln!(
                        "nothing to do: it works, as far as the cluster can tell; --to also takes a time"
                    );
                    return if format.is_json() {
                        local::output::json(&Plan::default())
                    } else {
                        Ok(())
                    };
                }
                Way::Deleted if subject.is_none() => {
                    undo.object = Some(format!("namespace/{namespace}"))
                }
                Way::Deleted => {}
            }
        }
        None => {}
    }
    let is_numbered = undo.change.is_some();
    let has_written = Cell::new(false);
    let ask = |options: Options, shown: Option<i64>| {
        let mut request = Undo { change: shown.or(undo.change), options, ..undo.clone() };
        if options.perform {
            has_written.set(true);
        } else if has_written.get() {
            // The wait asks about the same change, while the name would now mean a controller's repeat of it.
            request.object = None;
            request.release = None;
        }
        let asked = connection.post(&path, &request).map_err(explain_earlier_release);
        if is_numbered {
            check_namespace(asked, arguments.access.namespace.as_deref())
        } else {
            asked
        }
    };
    course.follow(&ask, None)
}

/// The server's first answer fixes the time, and its first whole plan the changes that the user agrees to take back.
fn go_back(course: &Course<'_>, to: time::Moment, path: &str, undo: &Undo) -> anyhow::Result<()> {
    let fixed = RefCell::new(match to {
        time::Moment::Ago(age) => {
            Moment { seconds_ago: Some(age.as_secs().try_into()?), ..Moment::default() }
        }
        time::Moment::At(time) => Moment { time: Some(time.to_string()), ..Moment::default() },
    });
    let ask = |options, _: Option<i64>| {
        let mut fixed = fixed.borrow_mut();
        let request = Undo { to: Some(fixed.clone()), options, ..undo.clone() };
        let plan: Plan = course.connection.post(path, &request).map_err(explain_earlier_release)?;
        if let Some(moment) = plan.moment.as_ref().filter(|_| fixed.revision.is_none()) {
            let revision = moment.revision.filter(|_| plan.waits_for.is_none());
            *fixed = Moment { time: moment.time.clone(), seconds_ago: None, revision };
        }
        Ok(plan)
    };
    let outcome = course.follow(&ask, None);
    if let (Err(_), time::Moment::Ago(_), Some(time)) = (&outcome, to, fixed.into_inner().time) {
        eprintln!(
            "to go back to the same moment in another attempt, give --to {}",
            printable(&time)
        );
    }
    outcome
}

/// A server of an earlier release tells only in its parser's words that it lacks a field.
pub(crate) fn explain_earlier_release(error: Error) -> Error {
    match error {
        Error::Refused { code, message } if message.contains("unknown field `to`") => Error::Refused {
            code,
            message: "this server's release cannot go back to a time; upgrade it, or undo changes by their numbers".to_owned(),
        },
        Error::Refused { code, message } if message.contains("unknown field `only`") => Error::Refused {
            code,
            message: "this server's release takes back single requests anyway; leave out --only".to_owned(),
        },
        other => other,
    }
}

pub(crate) fn title(moment: &Moment) -> String {
    let time = printable(moment.time.as_deref().unwrap_or_default());
    let age = jiff::SignedDuration::from_secs(moment.seconds_ago.unwrap_or_default().max(0));
    format!("Back to {time}, {age:#} ago")
}

/// A number names a change in any namespace, so `-n` guards against a wrong one, and chooses the Role that counts.
pub(crate) fn check_namespace(
    asked: Result<Plan, Error>,
    given: Option<&str>,
) -> Result<Plan, Error> {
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
