//! The words of the units that `coracle install` writes, and the data directory that a unit runs.

use std::path::Path;

use crate::command_line::is_plain;

pub const DIRECTORY: &str = "/etc/systemd/system";
/// The roles whose data directory has a cluster or a node.
const ROLES: [&str; 3] = ["server", "agent", "up"];
const MOUNTS: &str = "RequiresMountsFor=";

pub fn name(role: &str) -> String {
    format!("coracle-{role}.service")
}

/// The role of the installed service that runs a data directory, at the latest after a reboot.
pub fn role_of(data_dir: &Path) -> Option<&'static str> {
    ROLES.into_iter().find(|role| {
        base::textfile::read(&Path::new(DIRECTORY).join(name(role)))
            .is_ok_and(|text| runs(&text, data_dir))
    })
}

/// The line by which a unit waits for the mounts that hold `path`.
pub fn mount(path: &Path) -> String {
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
        return data_dir == Path::new(crate::data_dir::OF_ROOT);
    }
    // `install` has made the path absolute, and one word with its flag.
    let plain = data_dir.components().collect::<std::path::PathBuf>();
    let words = ["", "/"].map(|end| quote(&format!("--data-dir={}{end}", plain.display())));
    words.iter().any(|word| format!("{line} ").contains(&format!(" {word} ")))
}

/// Quotes a word against the specifiers, variables and escapes of systemd.service(5).
pub fn quote(word: &str) -> String {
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
