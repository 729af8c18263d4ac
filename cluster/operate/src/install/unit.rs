//! The text of a systemd unit.

use local::service::unit::{mount, quote};

use super::job::Job;

/// First line of our units; files without it are left alone.
pub const MARK: &str = "# Written by `coracle install`. Put changes into a drop-in: systemctl edit";

const NOTIFY: &str = "\
Type=notify
# A server waits for its quorum, and a node for its server, as long as it takes.
TimeoutStartSec=infinity
";

const NODE: &str = "\
# Pods outlive a restart, and have cgroups of their own.
KillMode=process
Delegate=yes
TasksMax=infinity
LimitNOFILE=1048576
TimeoutStopSec=180
";

pub fn render(role: &str, binary: &str, job: &Job) -> String {
    let words = job.line.0.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" ");
    let mounts: String =
        [&job.data_dir].into_iter().chain(&job.repository).map(|path| mount(path)).collect();
    let special = match role {
        "backup" => "Nice=10\n",
        "witness" => "",
        _ => NODE,
    };
    let start = if role == "backup" { "Type=exec\n" } else { NOTIFY };
    format!(
        "{MARK}
[Unit]
Description=Coracle {role}
Wants=network-online.target
After=network-online.target
# Without its disk, the service would begin anew on the one below.
{mounts}StartLimitIntervalSec=0

[Service]
{start}EnvironmentFile=-/etc/coracle/{role}.env
ExecStart={binary} {words}
Restart=always
RestartSec=5
# Wrong usage does not pass by itself.
RestartPreventExitStatus=2
{special}
[Install]
WantedBy=multi-user.target
"
    )
}

#[cfg(test)]
mod tests {
    use local::service::unit::runs;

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
                line: line.into(),
                token: None,
                data_dir: own.into(),
                repository: None,
            };
            let text = super::render("up", "/bin/coracle", &job);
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
