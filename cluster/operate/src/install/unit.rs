//! The text of a systemd unit.

use std::path::Path;

use local::command_line::{CommandLine, is_plain};

/// First line of our units; files without it are left alone.
pub const MARK: &str = "# Written by `coracle install`. Put changes into a drop-in: systemctl edit";

const NODE: &str = "\
# Pods outlive a restart, and have cgroups of their own.
KillMode=process
Delegate=yes
TasksMax=infinity
LimitNOFILE=1048576
TimeoutStopSec=180
";

pub fn render(role: &str, binary: &str, arguments: &CommandLine) -> String {
    let words = arguments.0.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" ");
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
StartLimitIntervalSec=0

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

/// True if the unit with this text runs a cluster in `data_dir`.
pub fn runs(text: &str, data_dir: &Path) -> bool {
    let Some(line) = text.lines().find(|line| line.starts_with("ExecStart=")) else { return false };
    if !line.contains("--data-dir") {
        return data_dir == Path::new("/var/lib/coracle");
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
            let text = super::render("up", "/bin/coracle", &line.into());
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
