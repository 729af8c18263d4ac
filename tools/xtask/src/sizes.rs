//! The machine code that a release build generates for each crate.
//!
//! The time of a build follows this size, which does not depend on the machine's load. It is taken before linking,
//! so it includes functions that the linker drops.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use serde::Deserialize;

#[derive(clap::Args)]
pub struct Arguments {
    /// List this crate's functions instead, with the number of copies of each
    #[arg(value_name = "CRATE")]
    name: Option<String>,
}

/// One of cargo's messages about a compiled crate.
#[derive(Deserialize)]
struct Artifact {
    target: Target,
    profile: Profile,
    filenames: Vec<PathBuf>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
}

#[derive(Deserialize)]
struct Profile {
    opt_level: String,
}

struct Function<'a> {
    name: &'a str,
    bytes: u64,
}

#[derive(Default)]
struct Size {
    bytes: u64,
    functions: u64,
}

/// Sizes, summed by label.
#[derive(Default)]
struct Table(BTreeMap<String, Size>);

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let mut artifacts = build()?;
    if let Some(name) = &arguments.name {
        artifacts.retain(|artifact| artifact.target.name == name.replace('-', "_"));
        ensure!(
            !artifacts.is_empty(),
            "the build has no crate {name}; leave the name out to list all"
        );
    }
    let mut table = Table::default();
    for artifact in &artifacts {
        let Some(library) = artifact.library() else { continue };
        let crate_label =
            format!("{} (opt-level {})", artifact.target.name, artifact.profile.opt_level);
        for function in list_symbols(library)?.lines().filter_map(Function::from_symbol) {
            let label = if arguments.name.is_some() { function.name } else { &crate_label };
            table.add(label, function.bytes);
        }
    }
    match std::io::stdout().write_all(table.render().as_bytes()) {
        // The table is long, and usually goes through `head`.
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        result => Ok(result?),
    }
}

/// Builds what `cargo install` does.
fn build() -> anyhow::Result<Vec<Artifact>> {
    let output = Command::new(env!("CARGO"))
        .args(["build", "--locked", "--release", "--package", "coracle"])
        .args(["--message-format", "json-render-diagnostics"])
        .stderr(Stdio::inherit())
        .output()
        .context("cannot run cargo build")?;
    ensure!(output.status.success(), "the release build failed");
    let messages = String::from_utf8(output.stdout)?;
    Ok(messages.lines().filter_map(|message| serde_json::from_str(message).ok()).collect())
}

fn list_symbols(library: &Path) -> anyhow::Result<String> {
    let output = Command::new("nm")
        .args(["--defined-only", "--demangle", "--print-size", "--radix=d"])
        .arg(library)
        .output()
        .context("cannot run nm; install binutils")?;
    ensure!(
        output.status.success(),
        "nm cannot read {}: {}",
        library.display(),
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

impl Artifact {
    /// `None` for programs, macros and build scripts.
    fn library(&self) -> Option<&PathBuf> {
        self.filenames
            .iter()
            .find(|file| file.extension().is_some_and(|extension| extension == "rlib"))
    }
}

impl<'a> Function<'a> {
    /// Reads a line of `nm`: address, size, type and name.
    fn from_symbol(line: &'a str) -> Option<Self> {
        let mut fields = line.splitn(4, ' ').skip(1);
        let bytes = fields.next()?.parse().ok()?;
        let is_code = matches!(fields.next()?, "t" | "T" | "W");
        let name = fields.next()?;
        is_code.then_some(Self { name, bytes })
    }
}

impl Table {
    fn add(&mut self, label: &str, bytes: u64) {
        for label in [label, "total"] {
            let size = self.0.entry(label.to_owned()).or_default();
            size.bytes += bytes;
            size.functions += 1;
        }
    }

    /// The largest row comes first.
    fn render(&self) -> String {
        let mut rows: Vec<_> = self.0.iter().collect();
        rows.sort_by_key(|(_, size)| Reverse(size.bytes));
        let mut text = String::from("     kB  functions\n");
        for (label, size) in rows {
            text += &format!("{:>7}  {:>9}  {label}\n", size.bytes / 1000, size.functions);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_of_a_function_are_summed_and_data_is_left_out() {
        let symbols = "\
dns.rcgu.o:
0000 0003000 T dns::serve
0000 0002000 t <T as Sort>::sort
0000 0002000 t <T as Sort>::sort
0000 0009000 r dns::TABLE
0000 r GCC_except_table1";
        let mut table = Table::default();
        for function in symbols.lines().filter_map(Function::from_symbol) {
            table.add(function.name, function.bytes);
        }
        let text = table.render();
        let rows: Vec<_> = text.lines().skip(1).map(str::trim).collect();
        assert_eq!(
            rows,
            ["7          3  total", "4          2  <T as Sort>::sort", "3          1  dns::serve"]
        );
    }
}
