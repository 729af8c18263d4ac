//! The text of a systemd unit.

use std::path::Path;

use local::command_line::is_plain;

use super::job::Job;

/// First line of our units; files without it are left alone.
pub const MARK: &str = "# Written by `coracle install`. Put changes into a drop-in: systemctl edit";

const MOUNTS: &str = "RequiresMountsFor=";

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
    format!(
        "{MARK}
[Unit]
Description=Coracle {role}
Wants=network-online.target
After=network-online.target
# Without its disk, the service would begin anew on the one below.
{mounts}StartLimitIntervalSec=0

[Service]
Type=exec
EnvironmentFile=-/etc/coracle/{role}.env
ExecStart={binary} {words}
Restart=on-failure
RestartSec=5
# Wrong usage does not pass by itself.
RestartPreventExitStatus=2
{special}
[Install]
WantedBy=multi-user.target
"
    )
}

fn mount(path: &Path) -> String {
    let plain = path.components().collect::<std::path::PathBuf>();
    // Only commands have variables.
    format!("{MOUNTS}{}\n", quote(&plain.to_string_lossy()).replace("$$", "$"))
}

/// True if the unit with this text runs a cluster in `data_dir`.
pub fn runs(text: &str, data_dir: &Path) -> bool {
    if text.contains(MOUNTS) {
        return text.contains(&mount(data_dir));
    }
    // An earlier release has written it.
    let Some(line) = text.lines().find(|line| line.starts_with("ExecStart=")) else { return false };
    if !line.contains("--data-dir") {
        return data_dir == Path::new(local::data_dir::OF_ROOT);
    }
    // `install` has made the path absolute, and one word with its flag.
    let plain = data_dir.components().collect::<std::path::PathBuf>();
    let words = ["", "/"].map(|end| quote(&format!("--data-dir={}{end}", plain.display())));
    words.iter().any(|word| format!("{line} ").contains(&format!(" {word} ")))
}

/// Quotes a word against the specifiers, variables and escapes of systemd.service(5).
fn quote(word: &str) -> String {
    let escape = |character: char| match character {
        '%' | '$' => format!("{character}{character}"),
        '"' | '\\' => format!("\\{character}"),
        _ if character.is_ascii_control() => format!("\\x{:02x}", u32::from(character)),
        _ => character.to_string(),
    };
    match is_plain(word) {
        true => word.to_owned(),
        false => format!("\"{}\"", word.chars().map(escape).collect::<String>()),
    }
}

#[cfg(test)]
mod tests {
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
            assert_eq!(super::runs(&earlier, directory.as_ref()), expected, "{line} {directory}");
            let own = line.split([' ', '=']).nth(2).unwrap_or("/var/lib/coracle");
            let job = super::Job {
                line: line.into(),
                token: None,
                data_dir: own.into(),
                repository: None,
            };
            let text = super::render("up", "/bin/coracle", &job);
            assert_eq!(super::runs(&text, directory.as_ref()), expected, "{line} {directory}");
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
