//! The command line and the variables of a former service, under systemd or OpenRC.

use std::collections::BTreeMap;

use base::order::CollectOrdered;
use settings::flags::assignments;

use super::distribution::{Root, optional};
use crate::UNIT_DIRECTORIES;

#[derive(Default)]
pub struct Service {
    /// Empty if there is no such service.
    pub words: Vec<String>,
    pub variables: BTreeMap<String, String>,
}

impl Service {
    pub fn read(root: &Root, name: &str) -> anyhow::Result<Self> {
        // The unit has the empty name, and so comes before its drop-ins.
        let mut files = BTreeMap::new();
        for directory in UNIT_DIRECTORIES {
            let unit = root.at(format!("{directory}/{name}.service"));
            let folder = base::file::with_ending(&unit, "d");
            for name in
                local::files::names(&folder)?.into_iter().filter(|name| name.ends_with(".conf"))
            {
                files.entry(name).or_insert_with_key(|name| folder.join(name));
            }
            if unit.exists() {
                files.entry(String::new()).or_insert(unit);
            }
        }
        let texts = files.values().map(|file| Ok(base::textfile::read(file)? + "\n"));
        match texts.collect::<anyhow::Result<String>>()? {
            text if text.is_empty() => Self::of_openrc(root, name),
            text => Self::of_unit(root, &text.replace("\\\n", " ").replace("%N", name)),
        }
    }

    fn of_unit(root: &Root, text: &str) -> anyhow::Result<Self> {
        let values =
            |key: &'static str| text.lines().filter_map(move |line| line.trim().strip_prefix(key));
        let pairs = values("Environment=").flat_map(words);
        let mut variables = pairs
            .filter_map(|pair| {
                pair.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()))
            })
            .collect_map();
        for file in values("EnvironmentFile=").filter(|file| !file.is_empty()) {
            let text = optional(&root.at(file.trim_start_matches('-')))?;
            variables.extend(assignments(&text.unwrap_or_default()));
        }
        let expand =
            |word: String| match word.strip_prefix('$').and_then(|name| variables.get(name)) {
                Some(value) => words(value),
                None => vec![variables.iter().fold(word, |word, (name, value)| {
                    word.replace(&format!("${{{name}}}"), value)
                })],
            };
        let command = values("ExecStart=").next_back().unwrap_or_default();
        Ok(Self { words: words(command).into_iter().flat_map(expand).collect(), variables })
    }

    /// As k3s's script writes it.
    fn of_openrc(root: &Root, name: &str) -> anyhow::Result<Self> {
        let script = optional(&root.at(format!("/etc/init.d/{name}")))?.unwrap_or_default();
        let command =
            script.split_once("command_args=\"").and_then(|(_, rest)| rest.split(">>").next());
        let variables = optional(&root.at(format!("/etc/rancher/k3s/{name}.env")))?;
        Ok(Self {
            words: words(&command.unwrap_or_default().replace("\\\n", " ")),
            variables: assignments(&variables.unwrap_or_default()),
        })
    }
}

/// A command line with systemd's quotes.
fn words(line: &str) -> Vec<String> {
    let (mut all, mut word, mut quote, mut letters) =
        (Vec::new(), None::<String>, None, line.chars());
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            ('\\', _) => word.get_or_insert_default().extend(letters.next()),
            ('"' | '\'', None) => (quote, word) = (Some(letter), word.or(Some(String::new()))),
            _ if Some(letter) == quote => quote = None,
            (_, None) if letter.is_whitespace() => all.extend(word.take()),
            _ => word.get_or_insert_default().push(letter),
        }
    }
    all.into_iter().chain(word).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(files: &[(&str, &str)]) -> anyhow::Result<Vec<String>> {
        let directory = tempfile::tempdir()?;
        let root = Root(directory.path().to_owned());
        for (name, text) in files {
            std::fs::create_dir_all(base::file::parent(&root.at(name)))?;
            std::fs::write(root.at(name), text)?;
        }
        Ok(Service::read(&root, "k3s")?.words)
    }

    #[test]
    fn drop_ins_and_variables_count() -> anyhow::Result<()> {
        let unit = (
            "/lib/systemd/system/k3s.service",
            "EnvironmentFile=-/etc/default/%N\nExecStart=k3s server \\\n '--old'",
        );
        let own =
            "Environment=\"MORE=--a --b\" NAME=x\nExecStart=\nExecStart=k3s $MORE --c=${NAME}";
        assert_eq!(read(&[unit])?, ["k3s", "server", "--old"]);
        assert_eq!(
            read(&[
                unit,
                ("/etc/systemd/system/k3s.service.d/own.conf", own),
                ("/etc/default/k3s", "NAME=y")
            ])?,
            ["k3s", "--a", "--b", "--c=y"]
        );
        let script = "command_args=\"server \\\n\t'--a' \\\n >>/var/log/k3s.log 2>&1\"";
        assert_eq!(read(&[("/etc/init.d/k3s", script)])?, ["server", "--a"]);
        assert!(read(&[])?.is_empty());
        Ok(())
    }

    #[test]
    fn a_units_quotes_are_removed() {
        assert_eq!(
            words(r#"/bin/k3s  server '--a' "b c" '--d=\'e\'' ''"#),
            ["/bin/k3s", "server", "--a", "b c", "--d='e'", ""]
        );
    }
}
