//! The words of kind, k3d, k3s and minikube, and the commands of ours that they lead to.
//!
//! They are tips and no aliases, because those programs' flags and defaults differ. clap's own tips go by spelling, and
//! would offer `--acme` for `--name`.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::exit::Usage;
use crate::help::position::locate;

/// The first words of another program's command, and ours. Longer beginnings come first.
const COMMANDS: [(&str, &str); 25] = [
    ("create cluster", "up -d"),
    ("delete cluster", "rm"),
    ("delete clusters", "rm"),
    ("get clusters", "ls"),
    ("get nodes", "node ls"),
    ("get", "kubectl get pods"),
    ("export kubeconfig", "start"),
    ("export logs", "bundle"),
    ("load", "image import app:dev"),
    ("create", "up -d"),
    ("kubeconfig", "start"),
    ("update-context", "start"),
    ("profile", "ls"),
    ("ui", "dashboard"),
    ("ssh", "node ls"),
    ("ip", "status"),
    ("service", "status"),
    ("tunnel", "status"),
    ("addons", "up --help"),
    ("docker-env", "image build -t app:dev ."),
    ("pause", "down"),
    ("unpause", "start"),
    ("etcd-snapshot", "backup backup.tar.gz"),
    ("check-config", "doctor"),
    ("ctr", "image ls"),
];

/// The flags with which other programs name a cluster, and ours.
const NAMING: [&str; 4] = ["--name", "--profile", "-p", "--cluster"];

/// Other flags of their commands that create a cluster, and ours.
const FLAGS: [(&str, &str); 7] = [
    ("--agents", "up -d --isolated --nodes 3"),
    ("--servers", "up -d --isolated --nodes 3 --control-planes 3"),
    ("--driver", "up -d --isolated"),
    ("--port", "up -d --isolated --publish 8080:30080"),
    ("--volume", "up -d --isolated --mount ./src:/src"),
    ("--registry-create", "up -d --registry"),
    ("--addons", "up -d --ingress"),
];

/// The answer under the name `k3d`. Some of its lines are also ours, but would make another kind of cluster.
pub const NOT_K3D: &str = "\
this is Coracle, not k3d; in place of k3d's commands, run:
  cluster create NAME --agents 2   coracle up -d --cluster NAME --isolated --nodes 3 --ingress
  image import IMAGE -c NAME       coracle image import IMAGE --cluster NAME
  cluster delete NAME              coracle rm --cluster NAME";

/// The tip for a line that clap has refused. `words` are those after `coracle`.
pub fn tip(error: &clap::Error, words: &[OsString]) -> Option<Usage> {
    if !error.use_stderr() {
        return None;
    }
    let words: Vec<_> = words.iter().map(|word| word.to_string_lossy()).collect();
    let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
    let (theirs, ours) = for_command(&words).or_else(|| for_argument(error, &words))?;
    let root = crate::cli::description();
    // A build without real nodes lacks most of these commands.
    root.find_subcommand(ours.split(' ').next()?)?;
    Some(Usage(format!("Coracle has no `{theirs}`; try `coracle {ours}`")))
}

/// Without its cluster, a tip would act on another one.
fn with_cluster(ours: &str, name: Option<&str>) -> String {
    match name.filter(|_| ours != "ls" && !ours.ends_with("--help")) {
        Some(name) => format!("{ours} --cluster {name}"),
        None => ours.to_owned(),
    }
}

fn for_command(words: &[&str]) -> Option<(String, String)> {
    let (theirs, ours) = COMMANDS.into_iter().find(|(theirs, _)| {
        let start: Vec<&str> = theirs.split(' ').collect();
        words.starts_with(&start)
    })?;
    let rest = &words[theirs.split(' ').count()..];
    if ours == "rm" && rest.contains(&"--all") {
        return Some((theirs.to_owned(), "rm --all".to_owned()));
    }
    let operands: Vec<&str> = rest.iter().copied().take_while(|word| is_name(word)).collect();
    let has_manifest = rest.iter().any(|word| matches!(*word, "-f" | "-k" | "--filename"));
    if theirs == "create" && (operands.len() > 1 || has_manifest) {
        let words: Vec<String> = words.iter().map(|word| local::quote(word)).collect();
        return Some((theirs.to_owned(), format!("kubectl {}", words.join(" "))));
    }
    let takes_name = theirs.contains("cluster") || matches!(theirs, "create" | "kubeconfig");
    // For kind, -n is short for --name. The others have a namespace or a node there.
    let is_of_kind = theirs.contains(' ') || theirs == "load";
    let rest: Vec<&str> =
        rest.iter().map(|word| if *word == "-n" && is_of_kind { "--name" } else { word }).collect();
    let name = named(&rest).or(operands.last().copied().filter(|_| takes_name));
    // The line may name its cluster in a way that is not known here.
    let placeholder = (matches!(ours, "rm" | "down") && !rest.is_empty()).then_some("NAME");
    Some((theirs.to_owned(), with_cluster(ours, name.or(placeholder))))
}

fn for_argument(error: &clap::Error, words: &[&str]) -> Option<(String, String)> {
    let (ErrorKind::UnknownArgument, Some(ContextValue::String(unknown))) =
        (error.kind(), error.get(ContextKind::InvalidArg))
    else {
        return None;
    };
    let root = crate::cli::description();
    let at = locate(&root, words);
    let theirs = format!("{} {unknown}", at.path);
    let is_creation = matches!(at.path.as_str(), "up" | "start" | "cluster create");
    let after_command = words.get(at.path.split(' ').count()).copied();
    // A command with arguments of its own may have got one too many.
    let is_bare = at.command.get_positionals().next().is_none();
    let stray = Some(unknown.as_str()).filter(|word| is_bare && is_name(word));
    let name = named(words).or(after_command.filter(|word| is_creation && is_name(word))).or(stray);
    if let Some((_, ours)) = FLAGS.into_iter().find(|(flag, _)| is_creation && flag == unknown) {
        return Some((theirs, with_cluster(ours, name)));
    }
    let is_naming = |word: &str| NAMING.contains(&word.split('=').next().unwrap_or_default());
    let mut kept: Vec<String> = words
        .iter()
        .filter(|word| !is_naming(word) && Some(**word) != name)
        .map(|word| local::quote(word))
        .collect();
    let up = root.find_subcommand("up")?;
    let is_of_up = |word: &String| {
        let flag = word.strip_prefix("--").and_then(|flag| flag.split('=').next());
        flag.is_some() && up.get_arguments().any(|known| known.get_long() == flag)
    };
    if words[0] == "start" && kept.iter().any(is_of_up) {
        kept[0] = "up -d".to_owned();
    } else {
        at.command.get_arguments().find(|flag| flag.get_long() == Some("cluster"))?;
        name.filter(|name| is_naming(unknown) || name == unknown)?;
    }
    Some((theirs, with_cluster(&kept.join(" "), name)))
}

/// The cluster that one of [`NAMING`] names.
fn named<'a>(words: &[&'a str]) -> Option<&'a str> {
    let values = words.iter().enumerate().filter_map(|(index, word)| match word.split_once('=') {
        Some((flag, value)) => NAMING.contains(&flag).then_some(value),
        None => words.get(index + 1).copied().filter(|_| NAMING.contains(word)),
    });
    values.into_iter().find(|name| is_name(name))
}

fn is_name(word: &str) -> bool {
    !word.starts_with('-') && local::choice::parse_name(word).is_ok()
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use super::*;
    use crate::cli::Cli;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    fn advice(line: &str) -> Option<String> {
        let error = Cli::read(&words(&format!("coracle {line}"))).expect_err(line);
        let Usage(text) = tip(&error, &words(line))?;
        Some(text.rsplit('`').nth(1)?.trim_start_matches("coracle ").to_owned())
    }

    #[test]
    fn a_habit_leads_to_a_command() {
        for (line, expected) in [
            ("create cluster", Some("up -d")),
            ("pause -n shop -p prod", Some("down --cluster prod")),
            ("service web -n shop", Some("status")),
            ("create -f app.yaml -n shop", Some("kubectl create -f app.yaml -n shop")),
            ("create cluster --name dev", Some("up -d --cluster dev")),
            ("delete cluster --name=dev", Some("rm --cluster dev")),
            ("delete cluster dev", Some("rm --cluster dev")),
            ("delete cluster -n dev", Some("rm --cluster dev")),
            ("delete cluster --kubeconfig file dev", Some("rm --cluster NAME")),
            ("create namespace shop", Some("kubectl create namespace shop")),
            ("get clusters", Some("ls")),
            ("ui", Some("dashboard")),
            ("up -d --name dev --nodes 2", Some("up -d --nodes 2 --cluster dev")),
            ("up demo", Some("up --cluster demo")),
            ("dashboard demo", Some("dashboard --cluster demo")),
            ("start -p dev", Some("start --cluster dev")),
            ("start --nodes 3", Some("up -d --nodes 3")),
            ("start --driver=docker", Some("up -d --isolated")),
            ("cluster create dev --agents 2", Some("up -d --isolated --nodes 3 --cluster dev")),
            ("delete clusters dev", Some("rm --cluster dev")),
            ("start dev --nodes 3", Some("up -d --nodes 3 --cluster dev")),
            ("start -p dev --nodes 3", Some("up -d --nodes 3 --cluster dev")),
            ("up -d --cluster dev --driver docker", Some("up -d --isolated --cluster dev")),
            ("load docker-image a:1 --name dev", Some("image import app:dev --cluster dev")),
            ("up --ingres", None),
            ("statsu", None),
            ("create --help", Some("up -d")),
            ("rm --help", None),
        ] {
            assert_eq!(advice(line).as_deref(), expected, "{line}");
        }
    }

    #[test]
    fn k3ds_commands_have_translations() {
        for row in NOT_K3D.replace("NAME", "dev").lines().skip(1) {
            let line = &row[row.find("coracle ").expect(row)..];
            assert!(Cli::read(&words(line)).is_ok(), "{line}");
        }
    }

    #[test]
    fn every_tip_is_a_command() {
        for (_, ours) in COMMANDS.into_iter().chain(FLAGS) {
            let line = format!("coracle {}", with_cluster(ours, Some("dev")));
            assert!(!Cli::read(&words(&line)).is_err_and(|error| error.use_stderr()), "{line}");
        }
    }
}
