//! The text of a systemd unit.

use std::path::Path;

use local::service::unit::{MARK, Service, mount, quote, setting};
use local::systemd::Manager;

use super::job::Job;

const NETWORK: &str = "\
Wants=network-online.target
After=network-online.target
";

const RUNTIMES: &str = "\
# At a shutdown, the runtime of --container-runtime-endpoint has to stay until the pods have stopped.
After=containerd.service crio.service cri-docker.service
";

const NOTIFY: &str = "\
Type=notify
# A server waits for its quorum, and a node for its server, as long as it takes.
TimeoutStartSec=infinity
";

const NODE: &str = "\
# Pods outlive a restart, and have cgroups of their own. At a shutdown the process stops them.
KillMode=process
Delegate=yes
TasksMax=infinity
LimitNOFILE=1048576
TimeoutStopSec=180
";

const NODE_OF_USER: &str = "\
# The pods are in this unit's cgroup, which systemd cannot use again while they run.
KillMode=mixed
OOMPolicy=continue
Delegate=yes
TasksMax=infinity
TimeoutStopSec=110
";

pub fn render(service: &Service, binary: &Path, job: &Job) -> String {
    let binary = quote(&binary.to_string_lossy()).replace("$$", "$");
    let words = job.line.0.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" ");
    let mounts: String =
        [&job.data_dir].into_iter().chain(&job.repository).map(|path| mount(path)).collect();
    let variables: String =
        job.environment.iter().map(|one| setting("Environment=", one)).collect();
    text(service, &format!("{binary} {words}"), &mounts, &variables)
}

/// `command` is quoted, and the other two are whole lines.
pub(super) fn text(service: &Service, command: &str, mounts: &str, variables: &str) -> String {
    let (role, target) = (service.role.as_str(), service.target());
    let (network, config) = match service.unit.manager {
        Manager::System => (NETWORK, "/etc"),
        Manager::User => ("", "%h/.config"),
    };
    let (runtimes, special) = match (role, service.unit.manager) {
        ("backup", _) => ("", "Nice=10\n"),
        ("witness", _) => ("", ""),
        (_, Manager::System) => (RUNTIMES, NODE),
        (_, Manager::User) => ("", NODE_OF_USER),
    };
    let start = if role == "backup" { "Type=exec\n" } else { NOTIFY };
    format!(
        "{MARK}
[Unit]
Description=Coracle {role}
{network}{runtimes}# Without its disk, the service would begin anew on the one below.
{mounts}StartLimitIntervalSec=0

[Service]
{start}{variables}EnvironmentFile=-{config}/coracle/{role}.env
ExecStart={command}
Restart=always
RestartSec=5
# Wrong usage does not pass by itself.
RestartPreventExitStatus=2
{special}
[Install]
WantedBy={target}
"
    )
}

#[cfg(test)]
mod tests {
    use local::service::unit::{Service, runs};

    #[test]
    fn a_unit_runs_its_own_directory_alone() {
        for (line, directory, expected) in [
            ("up", "/var/lib/coracle", true),
            ("up", "/srv/a", false),
            ("up --data-dir=/srv/a%/ --ingress", "/srv/a%", true),
            ("server --data-dir=/srv/ab", "/srv/a", false),
            ("server --data-dir=/srv/ab", "/var/lib/coracle", false),
        ] {
            let words = Vec::from_iter(line.split(' ').map(super::quote));
            let earlier = format!("ExecStart=/bin/coracle {}\n", words.join(" "));
            assert_eq!(runs(&earlier, directory.as_ref()), expected, "{line} {directory}");
            let own = line.split([' ', '=']).nth(2).unwrap_or("/var/lib/coracle");
            let job = super::Job {
                record: None,
                line: line.into(),
                token: None,
                data_dir: own.into(),
                repository: None,
                environment: Vec::new(),
            };
            let text = super::render(&Service::of_system("up"), "/bin/coracle".as_ref(), &job);
            assert_eq!(runs(&text, directory.as_ref()), expected, "{line} {directory}");
        }
    }

    #[test]
    fn words_stay_text() {
        for (word, quoted) in [
            ("--a=/b", "--a=/b"),
            ("", r#""""#),
            (";", r#"";""#),
            ("%h $HOME", r#""%%h $$HOME""#),
            ("\"\\\nUser=x", r#""\"\\\x0aUser=x""#),
        ] {
            assert_eq!(super::quote(word), quoted);
        }
    }
}
