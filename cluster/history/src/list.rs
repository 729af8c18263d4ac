//! The command `coracle history`.

use std::time::Duration;

use apiserver::history::api::{Changes, MAX_LIMIT};
use local::exit::Usage;
use local::output::{self, OutputFlag, printable};

use crate::access::{self, Access, Opened};
use crate::connection::{Connection, Error, path};
use crate::text::Colours;
use crate::{bin, page, purge};

const USUAL_LIMIT: usize = 50;
/// The default with `--since` and for a page.
const LARGE_LIMIT: usize = 10_000;

#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// An object, as in deployment/web, or namespace/NAME for all in it [default: the whole cluster]
    #[arg(value_name = "KIND/NAME", num_args = 0..=2)]
    object: Vec<String>,
    #[command(flatten)]
    access: Access,
    /// All namespaces, which is the default without an object
    #[arg(short = 'A', long, conflicts_with_all = ["namespace", "object"])]
    all_namespaces: bool,
    /// Only the changes by this user
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Only the changes of this last time, such as 10m, 2h or 3d
    #[arg(long, value_name = "DURATION", value_parser = settings::flags::age)]
    since: Option<Duration>,
    /// Number of latest changes, 0 for all [default: 50, and 10000 with --since or -o html]
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
    /// Also the changes by controllers, and each object that went with another
    #[arg(long)]
    all: bool,
    /// Output format: json has the whole objects, and html is one page with a timeline
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t)]
    output: Format,
    #[command(flatten)]
    colours: Colours,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    #[default]
    #[value(alias = "table")]
    Text,
    Json,
    Html,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List the released volumes that the nodes keep in their bins
    Volumes {
        #[command(flatten)]
        format: OutputFlag,
    },
    /// Copy the files of a released volume to this machine
    Copy(bin::Copy),
    /// Erase former values and released volumes for good; who changed what stays
    Purge(purge::Arguments),
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    if arguments.command.is_some() && arguments.has_flags_of_list() {
        return Err(Usage(
            "the flags of the list of changes do not apply to `volumes`, `copy` and `purge`"
                .to_owned(),
        )
        .into());
    }
    match &arguments.command {
        Some(Command::Volumes { format }) => bin::list(&arguments.access, *format),
        Some(Command::Copy(copy)) => bin::copy(copy, &arguments.access),
        Some(Command::Purge(purge)) => purge::run(purge, &arguments.access),
        None => changes(arguments),
    }
}

fn changes(arguments: &Arguments) -> anyhow::Result<()> {
    let object = access::object(&arguments.object)?;
    let Opened { connection, namespace } = arguments.access.open()?;
    let is_whole = object.is_none() && arguments.access.namespace.is_none();
    let Changes { mut items, before, recording } =
        match object.as_deref().and_then(access::as_namespace) {
            Some(named) => arguments.fetch(&connection, named, None)?,
            None if is_whole => match arguments.fetch(&connection, "", None) {
                Err(error) if error.code() == Some(403) && !arguments.all_namespaces => {
                    let found = arguments.fetch(&connection, &namespace, None)?;
                    eprintln!(
                        "note: you may not read all namespaces, so this is {}",
                        printable(&namespace)
                    );
                    found
                }
                found => found?,
            },
            None => arguments.fetch(&connection, &namespace, object.as_deref())?,
        };
    items.reverse();
    match arguments.output {
        Format::Json => output::json(&items)?,
        Format::Html => print!("{}", page::html(&items, before.is_some())),
        Format::Text => {
            items
                .iter()
                .flat_map(|it| arguments.colours.change(it))
                .for_each(|line| println!("{line}"));
        }
    }
    if items.is_empty() {
        let place =
            object.map(|object| printable(&format!(" of {object} (namespace {namespace})")));
        eprintln!("no changes{} found", place.unwrap_or_default());
    }
    if before.is_some() && arguments.limit.is_none() {
        eprintln!("note: these are the latest {}; --limit shows more", items.len());
    }
    if !recording {
        eprintln!("warning: this server records no changes; start it with --history");
    }
    Ok(())
}

impl Arguments {
    fn has_flags_of_list(&self) -> bool {
        let is_narrowed = !self.object.is_empty()
            || self.user.is_some()
            || self.since.is_some()
            || self.limit.is_some();
        is_narrowed || self.all || self.all_namespaces || self.output != Format::Text
    }

    /// Reads page after page.
    fn fetch(
        &self,
        connection: &Connection,
        namespace: &str,
        object: Option<&str>,
    ) -> Result<Changes, Error> {
        let is_large = self.since.is_some() || self.output == Format::Html;
        let limit = match self.limit {
            Some(0) => usize::MAX,
            limit => limit.unwrap_or(if is_large { LARGE_LIMIT } else { USUAL_LIMIT }),
        };
        let mut all = Changes::default();
        loop {
            let query = [
                ("object", object.map(str::to_owned)),
                ("user", self.user.clone()),
                ("sinceSeconds", self.since.map(|since| since.as_secs().to_string())),
                ("all", self.all.then(|| "true".to_owned())),
                ("values", (self.output == Format::Json).then(|| "true".to_owned())),
                ("before", all.before.map(|before| before.to_string())),
                ("limit", Some((limit - all.items.len()).min(MAX_LIMIT).to_string())),
            ];
            let query =
                Vec::from_iter(query.into_iter().filter_map(|(name, value)| Some((name, value?))));
            let page: Changes = connection.get(&path(namespace, "changes", &query))?;
            all.items.extend(page.items);
            (all.before, all.recording) = (page.before, page.recording);
            if all.before.is_none() || all.items.len() >= limit {
                return Ok(all);
            }
        }
    }
}
