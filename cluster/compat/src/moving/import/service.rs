//! The command line and the variables of a former service, under systemd or OpenRC.

use operate::service_command::{ServiceCommand, unit_text, words};
use settings::flags::assignments;

use super::distribution::{Root, optional};
use super::openrc;
use crate::UNIT_DIRECTORIES;

pub fn read_service(root: &Root, name: &str) -> anyhow::Result<ServiceCommand> {
    let text = unit_text(&UNIT_DIRECTORIES.map(|directory| root.at(directory)), name)?;
    if text.is_empty() {
        return of_openrc(root, name);
    }
    ServiceCommand::of_unit(&text, &|file| optional(&root.at(file)))
}

/// Certain only in the form that k3s's install script writes, since OpenRC's files are shell scripts.
fn of_openrc(root: &Root, name: &str) -> anyhow::Result<ServiceCommand> {
    let read = |path: &str| optional(&root.at(path)).map(Option::unwrap_or_default);
    let env_file = format!("/etc/rancher/k3s/{name}.env");
    let env_text = read(&env_file)?;
    let of_installer = assignments(&env_text);
    let script = read(&format!("/etc/init.d/{name}"))?;
    if script.is_empty() {
        return Ok(ServiceCommand { variables: of_installer, ..ServiceCommand::default() });
    }
    let settings = read(&format!("/etc/conf.d/{name}"))?;
    let mut variables = openrc::exported(&settings);
    variables.extend(openrc::exported(&script));
    if script.contains("/etc/environment") {
        variables.extend(assignments(&read("/etc/environment")?));
    }
    let program = assignments(&script).remove("command").unwrap_or_else(|| "k3s".to_owned());
    let quoted = script.split_once("command_args=\"").map(|(_, rest)| rest);
    let arguments = quoted.and_then(|rest| rest.split_once(">>")).map(|(before, _)| before);
    let line = format!("{program} {}", arguments.unwrap_or_default());
    let is_uncertain = arguments.is_none()
        || quoted.is_some_and(openrc::has_late_arguments)
        || openrc::computes(&env_text)
        || openrc::includes_other(&script, &["/etc/environment", env_file.as_str()])
        || openrc::includes_other(&format!("{settings}\n{env_text}"), &[])
        || script.matches("command_args=").count() > 1
        || variables.values().chain([&line]).any(|text| text.contains(['$', '`']));
    variables.extend(of_installer);
    let words = words(&line.replace("\\\n", " "));
    Ok(ServiceCommand { words, variables, directives: Vec::new(), is_uncertain })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(files: &[(&str, &str)]) -> anyhow::Result<Vec<String>> {
        Ok(service(files)?.words)
    }

    fn service(files: &[(&str, &str)]) -> anyhow::Result<ServiceCommand> {
        let directory = tempfile::tempdir()?;
        let root = Root(directory.path().to_owned());
        for (name, text) in files {
            std::fs::create_dir_all(base::file::parent(&root.at(name)))?;
            std::fs::write(root.at(name), text)?;
        }
        read_service(&root, "k3s")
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
        assert_eq!(read(&[("/etc/init.d/k3s", script)])?, ["k3s", "server", "--a"]);
        assert!(read(&[])?.is_empty());
        Ok(())
    }

    #[test]
    fn an_openrc_service_is_read_whole_or_is_uncertain() -> anyhow::Result<()> {
        let stock = "command=\"/opt/k3s\"\ncommand_args=\"server >>/log\"\n. /etc/environment";
        let whole = service(&[
            ("/etc/init.d/k3s", stock),
            ("/etc/conf.d/k3s", "export K3S_NODE_NAME=a\nK3S_URL=unexported"),
            ("/etc/environment", "NO_PROXY=b"),
        ])?;
        assert_eq!(whole.words, ["/opt/k3s", "server"]);
        assert_eq!(whole.variables, assignments("K3S_NODE_NAME=a\nNO_PROXY=b"));
        assert!(!whole.is_uncertain);
        for (script, settings) in [
            (stock, "export K3S_NODE_NAME=$(hostname)"),
            ("command_args=\"server ${K3S_OPTS} >>/log\"", ""),
            ("command_args=\"server >>/log\"\ncommand_args=agent", ""),
            (stock, ". /etc/more"),
            ("command_args=\"server >>/log 2>&1 --late\"", ""),
            ("command_args=\"server >>/log\"\nexport K3S_TOKEN=$(cat /a)", ""),
            ("start() { k3s server --a; }", ""),
        ] {
            let other = service(&[("/etc/init.d/k3s", script), ("/etc/conf.d/k3s", settings)])?;
            assert!(other.is_uncertain && !other.words.is_empty(), "{script}");
        }
        Ok(())
    }
}
