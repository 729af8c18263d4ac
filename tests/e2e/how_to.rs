//! The commands of the pages in `docs/how-to`, run as root on a disposable host.
//!
//! `how_to/pages/PAGE.sh` sets up what the page assumes and checks the results, with the functions of `steps.sh` and
//! `host.sh`. Three kinds of its lines are read here:
//!
//! - `run 'TEXT'` runs the page's first shell block that contains the text and has not run yet.
//! - `sample 'TEXT'` prints the first block of any language that contains the text.
//! - `needs PROGRAM…` names programs without which the test cannot run.
//!
//! `how_to/not_run.txt` accounts for all other shell blocks.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use tests::{
    built, isolate_network, isolate_run, require_cni_plugins, require_tool,
    require_user_namespaces, search_path,
};

use super::manual::{PAGE_TIMEOUT, fenced, quoted};

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const SCRIPTS: &str = "tests/e2e/how_to/pages";
const FUNCTIONS: &str = concat!(include_str!("how_to/steps.sh"), include_str!("how_to/host.sh"));
const NOT_RUN: &str = include_str!("how_to/not_run.txt");

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(REPOSITORY).join(path)).expect(path)
}

/// The names of a directory's files, without their extensions.
fn names(directory: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(Path::new(REPOSITORY).join(directory)).expect(directory);
    let paths = entries.map(|entry| entry.expect("readable").path());
    paths.map(|path| path.file_stem().expect("a name").to_string_lossy().into_owned()).collect()
}

struct Page {
    name: String,
    text: String,
    /// The shell blocks that nothing has accounted for yet.
    remaining: Vec<String>,
}

impl Page {
    fn open(name: &str) -> Self {
        let text = read(&format!("docs/how-to/{name}.md"));
        let remaining = fenced(&text)
            .filter(|(language, _)| matches!(*language, "" | "sh" | "bash" | "shell"))
            .map(|(_, block)| block.to_owned())
            .collect();
        Self { name: name.to_owned(), text, remaining }
    }

    fn take(&mut self, text: &str) -> String {
        let Some(index) = self.remaining.iter().position(|block| block.contains(text)) else {
            panic!("{} has no remaining shell block with {text:?}", self.name);
        };
        self.remaining.remove(index)
    }

    /// The page's script, with the blocks filled in.
    fn script(&mut self) -> String {
        let script = read(&format!("{SCRIPTS}/{}.sh", self.name));
        Vec::from_iter(script.lines().map(|line| self.expand(line))).join("\n")
    }

    fn expand(&mut self, line: &str) -> String {
        match Vec::from_iter(line.splitn(3, '\''))[..] {
            ["run ", text, rest] => format!("run {}{rest}", quoted(&self.take(text))),
            ["sample ", text, rest] => {
                let found = fenced(&self.text).find(|(_, block)| block.contains(text));
                format!("sample {}{rest}", quoted(found.expect(line).1))
            }
            _ => line.to_owned(),
        }
    }
}

fn follow(name: &str) {
    let script = Page::open(name).script();
    let needs = script.lines().filter_map(|line| line.strip_prefix("needs "));
    for tool in needs.chain(["curl ip kubectl openssl unshare"]).flat_map(str::split_whitespace) {
        require_tool(tool);
    }
    if name == "without-root" {
        require_user_namespaces();
    }
    let plugins = script.contains("$CNI_PATH").then(|| ("CNI_PATH", require_cni_plugins()));
    isolate_network();
    isolate_run();
    let home = tempfile::tempdir().expect("a temporary directory");
    fs::write(home.path().join("script"), format!("{FUNCTIONS}{script}\n")).expect("written");
    let status = Command::new("timeout")
        .args(["--foreground", "--signal=KILL", &PAGE_TIMEOUT.as_secs().to_string()])
        .args(["unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"])
        .args(["bash", "script"])
        .current_dir(home.path())
        .env_clear()
        .env("HOME", home.path())
        .env("PATH", search_path())
        .env("BINARY", built("coracle"))
        .env("REPOSITORY", REPOSITORY)
        .envs(plugins)
        .stdin(Stdio::null())
        .status()
        .expect("the shell starts");
    assert!(status.success(), "docs/how-to/{name}.md: {status}");
}

#[test]
fn every_page_and_shell_block_is_run_or_listed_with_a_reason() {
    let mut covered = BTreeSet::from_iter(TESTS.iter().map(|test| test.replace('_', "-")));
    assert_eq!(covered, names(SCRIPTS), "each script needs a test");
    let mut pages = Vec::from_iter(names("docs/how-to").iter().map(|name| Page::open(name)));
    for page in pages.iter_mut().filter(|page| covered.contains(&page.name)) {
        page.script();
    }
    for row in NOT_RUN.lines().filter(|row| !row.starts_with('#')) {
        let columns = Vec::from_iter(row.trim_end().split(" | "));
        let [name, text, reason] = columns[..] else { panic!("not three columns: {row}") };
        let page = pages.iter_mut().find(|page| page.name == name).expect(row);
        if text != "-" {
            page.take(text);
        }
        if let Some(test) = reason.strip_prefix("run by ") {
            assert!(Path::new(REPOSITORY).join(test).is_file(), "no such test: {row}");
        }
        covered.insert(name.to_owned());
    }
    for Page { name, remaining, .. } in pages {
        assert!(covered.contains(&name), "{name} needs a script or a row in not_run.txt");
        assert!(remaining.is_empty(), "{name}: neither run nor in not_run.txt: {remaining:#?}");
    }
}

macro_rules! pages {
    ($($page:ident)*) => {
        const TESTS: &[&str] = &[$(stringify!($page)),*];
        $(
            #[test]
            fn $page() {
                follow(&stringify!($page).replace('_', "-"));
            }
        )*
    };
}

pages! {
    access air_gapped api_server backup calico certificates cfssl cluster_from_a_file
    controller_report damaged_store dashboard debug_pods dns encrypt_secrets faults gateway
    hardening high_availability hollow_pods https ingress inspect_a_cluster joining kubeadm
    load_balancers local_registry manage_clusters monitoring network_policies nodes other_systems
    own_images parts_alone pod_certificates pod_network prepared_cluster registries
    replace_a_server runtimes small_machines stand_in_for_kind storage store test_clock
    test_clusters undo without_root
}
