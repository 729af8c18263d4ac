//! A service's unit for a previous release that refuses `--switch=false`.
//!
//! That release cannot override a file's switch at all, and dropping the word would turn the switch on. The unit
//! therefore gets the resolved settings in place of its files.

use std::path::Path;

use anyhow::ensure;
use local::command_line::CommandLine;
use local::service::unit::{Service, quote};
use local::{files, process};
use settings::{Recorded, Role, switches};

use super::newer_flags;
use super::report::Saved;
use super::rollback::next_settings;
use crate::secret_settings::lasting_names;

pub struct PlainUnit {
    service: Service,
    text: String,
}

impl PlainUnit {
    /// Returns `None` if the directory has no unit of ours, or if the previous binary takes its switches.
    pub fn plan(data_dir: &Path) -> anyhow::Result<Option<Self>> {
        let Some(service) = Service::of_directory(data_dir).filter(Service::is_ours) else {
            return Ok(None);
        };
        let text = base::textfile::read(&service.unit_file())?;
        let Some(start) = ExecStart::find(&text, &service.role) else { return Ok(None) };
        let Some(switch) = start.switched_off() else { return Ok(None) };
        let word = format!("--{switch}=false");
        let mut probe =
            process::coracle(&Saved::of(data_dir).binary, &[&service.role, &word, "--help"]);
        if process::output(&mut probe).is_ok() {
            return Ok(None);
        }
        let recorded = Recorded::read(data_dir)?.unwrap_or_default();
        let secrets = lasting_names(&recorded);
        ensure!(
            secrets.is_empty(),
            "the previous release refuses {word} in {}, and all users could read --{} there; turn the switch \
             off in the file of --config, and repeat `{}` without it",
            service.unit_file().display(),
            secrets.join(", --"),
            service.command("install")
        );
        let mut command = next_settings(data_dir)?.command_line(data_dir);
        newer_flags::remove(&mut command, data_dir)?;
        let text = text.replacen(start.line, &start.with_command(&command), 1);
        Ok(Some(Self { service, text }))
    }

    pub fn write(&self) -> anyhow::Result<()> {
        let file = self.service.unit_file();
        files::write(&file, base::file::PUBLIC, self.text.as_bytes())?;
        println!(
            "note: the previous release takes no --switch=false, so {} now has all settings as flags, and no \
             longer reads a file of --config",
            file.display()
        );
        Ok(())
    }
}

struct ExecStart<'a> {
    line: &'a str,
    /// The line up to the end of the binary's path.
    head: &'a str,
    role: Role,
}

impl<'a> ExecStart<'a> {
    /// Returns `None` for a command that somebody has spread over several lines.
    fn find(unit: &'a str, role: &str) -> Option<Self> {
        let line =
            unit.lines().find(|line| line.starts_with("ExecStart=") && !line.ends_with('\\'))?;
        let (head, _) = line.split_once(&format!(" {role} "))?;
        Some(Self { line, head, role: Role::named(role)? })
    }

    /// The name of a switch that the command sets to false.
    fn switched_off(&self) -> Option<String> {
        let words: Vec<_> = self.line.split(' ').map(Into::into).collect();
        switches::normalize(&self.role.command(), &words).off.pop()
    }

    fn with_command(&self, command: &CommandLine) -> String {
        let words: Vec<String> = command.0.iter().map(|word| quote(word)).collect();
        format!("# Before the rollback: {}\n{} {}", self.line, self.head, words.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_switch_that_is_off_needs_another_command() {
        for (flags, expected) in [
            ("--config=/a --ingress=false", Some("ingress")),
            ("--config=/a --ingress --anonymous-auth=false", None),
            ("--ingress=false \\\n  --gateway", None),
        ] {
            let unit = format!("[Service]\nExecStart=/bin/coracle up {flags}\n");
            let found = ExecStart::find(&unit, "up").and_then(|start| start.switched_off());
            assert_eq!(found.as_deref(), expected, "{flags}");
        }
    }

    #[test]
    fn the_new_command_keeps_the_binary_and_is_not_replaced_again() {
        let old =
            ExecStart::find("ExecStart=/bin/coracle up --ingress=false", "up").expect("a command");
        let text = old.with_command(&"up --data-dir=/a%".into());
        let new = ExecStart::find(&text, "up").expect("a command");
        assert_eq!(new.line, r#"ExecStart=/bin/coracle up "--data-dir=/a%%""#);
        assert_eq!(new.switched_off(), None);
    }
}
