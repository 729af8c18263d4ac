//! The text of a systemd unit.

use crate::command_line::{CommandLine, is_plain};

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
