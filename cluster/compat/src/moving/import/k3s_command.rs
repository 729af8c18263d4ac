//! The command line that k3s itself gets, behind `env` and `sh -c`. Nothing is run, and nothing is guessed.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::iter::Peekable;
use std::path::Path;
use std::str::Chars;

use anyhow::{Context, bail, ensure};
use operate::service_command::ServiceCommand;

use super::distribution::Root;

type Variables = BTreeMap<String, String>;

/// The words that lead to k3s are bounded, since a variable may expand to a shell that expands it again. A service with
/// more is not imported.
const MAX_WRAPPERS: usize = 64;
const USUAL_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const NEEDS_SHELL: &str = "only a shell can work out its command line";
const WAY_OUT: &str = "give the line with its values filled in, as --k3s-command '[NAME=VALUE...] k3s server|agent FLAGS'; \
    the Node's annotations k3s.io/node-args and k3s.io/node-env show them, except for secrets";

/// Returns the words after k3s's name, and its variables. No error quotes the line, which may have secrets.
pub fn read(
    root: &Root,
    service: &ServiceCommand,
    given: Option<&str>,
) -> anyhow::Result<(Vec<String>, Variables)> {
    let mut variables = service.variables.clone();
    let words = match given {
        Some(line) => shell_words(line, &variables)
            .context("it has operators, patterns or substitutions; quote each value")
            .and_then(|words| unwrapped(words, &mut variables))
            .context("cannot use --k3s-command")?,
        None if service.words.is_empty() => Vec::new(),
        None => of_service(root, service, &mut variables).map_err(|reason| {
            anyhow::anyhow!("cannot tell the flags of k3s's service: {reason}; {WAY_OUT}")
        })?,
    };
    Ok((words.into_iter().skip(1).collect(), variables))
}

fn of_service(
    root: &Root,
    service: &ServiceCommand,
    variables: &mut Variables,
) -> anyhow::Result<Vec<String>> {
    ensure!(!service.is_uncertain, "it has specifiers, escapes or variables of unknown value");
    let words = unwrapped(service.words.clone(), variables)?;
    let path = variables.get("PATH").map_or("", String::as_str);
    for directory in path.split(':').chain(USUAL_PATH.split(':')) {
        // An absolute name replaces the directory.
        let program = root.at(Path::new(directory).join(&words[0]));
        ensure!(!may_be_script(&program), "{} may be a script", program.display());
    }
    Ok(words)
}

/// False for a binary, and for a program that is gone.
fn may_be_script(program: &Path) -> bool {
    if !program.is_file() {
        return false;
    }
    let mut magic = [0; 4];
    let read = File::open(program).and_then(|mut file| file.read_exact(&mut magic));
    read.is_err() || magic != *b"\x7fELF"
}

/// The result begins with k3s's program.
fn unwrapped(mut words: Vec<String>, variables: &mut Variables) -> anyhow::Result<Vec<String>> {
    for _ in 0..MAX_WRAPPERS {
        let (first, rest) = words.split_first().context("it names no program")?;
        ensure!(!first.starts_with('-'), "it has options before k3s's name");
        if let Some((name, value)) = first.split_once('=') {
            variables.insert(name.to_owned(), value.to_owned());
            words = rest.to_vec();
            continue;
        }
        let program = first.rsplit('/').next().unwrap_or_default();
        words = match program {
            "env" | "exec" => rest.to_vec(),
            "sh" | "ash" | "bash" | "dash" => {
                script(rest).and_then(|line| shell_words(line, variables)).context(NEEDS_SHELL)?
            }
            _ if program.starts_with("k3s") && !program.ends_with(".sh") => {
                let has_role = rest.iter().any(|word| word == "server" || word == "agent");
                ensure!(has_role, "{program} gets neither `server` nor `agent`");
                return Ok(words);
            }
            _ => bail!("it runs {program}, and not k3s itself"),
        };
    }
    bail!("it has more than {MAX_WRAPPERS} words before k3s's name")
}

/// The operand of a shell's `-c`, if no other option can change its meaning.
fn script(arguments: &[String]) -> Option<&str> {
    let (line, options) = arguments.split_last()?;
    let letters: String = options.iter().map(|one| one.strip_prefix('-')).collect::<Option<_>>()?;
    let is_plain = letters.chars().all(|letter| "ceux".contains(letter));
    (is_plain && letters.contains('c')).then_some(line.as_str())
}

/// The words of one simple command. `None` for anything beyond quotes and known variables.
fn shell_words(line: &str, variables: &Variables) -> Option<Vec<String>> {
    let mut all = Vec::new();
    let mut word = None::<String>;
    let mut quote = None;
    let mut letters = line.trim().chars().peekable();
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            _ if Some(letter) == quote => quote = None,
            (_, Some('\'')) => word.get_or_insert_default().push(letter),
            ('`' | '\\', _) => return None,
            ('"' | '\'', None) => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            ('$', _) => {
                for letter in variables.get(&variable_name(&mut letters)?)?.chars() {
                    match (letter, quote) {
                        ('*' | '?' | '[', None) => return None,
                        (' ' | '\t' | '\n', None) => all.extend(word.take()),
                        _ => word.get_or_insert_default().push(letter),
                    }
                }
            }
            (' ' | '\t', None) => all.extend(word.take()),
            (_, None) if ";&|<>(){*?[~#\n".contains(letter) => return None,
            _ => word.get_or_insert_default().push(letter),
        }
    }
    all.extend(word);
    quote.is_none().then_some(all)
}

/// Reads `NAME` or `{NAME}`.
fn variable_name(letters: &mut Peekable<Chars<'_>>) -> Option<String> {
    let has_braces = letters.next_if_eq(&'{').is_some();
    let mut name = String::new();
    while let Some(letter) = letters.next_if(|next| next.is_ascii_alphanumeric() || *next == '_') {
        name.push(letter);
    }
    if has_braces {
        letters.next_if_eq(&'}')?;
    }
    (!name.is_empty()).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::super::service::read_service;
    use super::*;

    /// The variable `A` and the words.
    fn outcome(line: &str, given: Option<&str>) -> anyhow::Result<String> {
        let directory = tempfile::tempdir()?;
        let root = Root(directory.path().to_owned());
        let units = root.at(crate::UNIT_DIRECTORIES[0]);
        std::fs::create_dir_all(&units)?;
        std::fs::create_dir_all(root.at("/bin"))?;
        std::fs::write(root.at("/bin/k3s"), b"\x7fELF")?;
        std::fs::write(root.at("/bin/k3s-start"), "#!/bin/sh\nk3s $* --more")?;
        std::fs::write(root.at("/lines"), "C='--a\n--b'")?;
        let unit = format!("Environment=A=1 \"B=--b 2\"\nExecStart={line}");
        std::fs::write(units.join("k3s.service"), unit)?;
        let (words, variables) = read(&root, &read_service(&root, "k3s")?, given)?;
        Ok(format!("{}|{}", variables["A"], words.join("|")))
    }

    #[test]
    fn a_certain_line_is_read_through_its_wrappers() -> anyhow::Result<()> {
        for (line, expected) in [
            ("-/bin/k3s server $B $UNSET --c=5%%", "1|server|--b|2|--c=5%"),
            ("k3s server \\\n# --old \\\n --new", "1|server|--new"),
            ("/usr/bin/env A=2 k3s agent", "2|agent"),
            (r#"/bin/bash -ce "/bin/k3s server --a 'x<$y' $B ""#, "1|server|--a|x<$y|--b|2"),
            (r#"sh -e -c 'A=3 exec k3s agent "$$B" --a=${A}'"#, "3|agent|--b 2|--a=1"),
        ] {
            assert_eq!(outcome(line, None)?, expected, "{line}");
        }
        Ok(())
    }

    #[test]
    fn any_other_line_has_to_be_given() -> anyhow::Result<()> {
        for line in [
            "bash -ce 'k3s server --a $(cat /a)'",
            "sh -c 'k3s server --a `b`'",
            "sh -c 'k3s server $UNSET'",
            "sh -c '. /a; k3s server'",
            "bash -lc 'k3s server'",
            "env -i k3s server",
            "/opt/start server",
            "/bin/k3s-start server",
            "env k3s-start server",
            "k3s server $C\nEnvironmentFile=/lines",
            "k3s server --node-name %H",
            "k3s server --a=${UNSET}",
        ] {
            let refusal = outcome(line, None).expect_err(line).to_string();
            assert!(refusal.contains("--k3s-command"), "{line}: {refusal}");
            assert_eq!(outcome(line, Some("A=2 k3s server --a"))?, "2|server|--a");
        }
        Ok(())
    }
}
