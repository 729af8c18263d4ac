//! Finds kubectl or crictl behind the links of these names that lead to Coracle, as they do to k3s.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

const MAX_WRAPPER_BYTES: u64 = 4096;

/// As [`on_path`], or else the program in a system directory.
pub fn find(name: &str) -> Option<PathBuf> {
    on_path(name).or_else(|| network::nat::find_program(name, None).filter(|found| is_other(found)))
}

/// The first program of this name on PATH that is not Coracle, which would call itself for ever.
pub fn on_path(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut found = std::env::split_paths(&path).filter_map(|directory| {
        network::nat::find_program(name, Some(directory.as_os_str()))
            .filter(|program| program.parent() == Some(directory.as_path()))
    });
    found.find(|program| is_other(program))
}

fn is_other(program: &Path) -> bool {
    let own = std::env::current_exe().unwrap_or_default();
    program.canonicalize().is_ok_and(|real| real != own && !real.ends_with("coracle"))
        && !is_wrapper(program)
}

/// True for a script such as `exec coracle kubectl "$@"`.
fn is_wrapper(program: &Path) -> bool {
    let mut start = Vec::new();
    let read =
        File::open(program).and_then(|file| file.take(MAX_WRAPPER_BYTES).read_to_end(&mut start));
    let text = String::from_utf8_lossy(&start).replace(['"', '\''], "");
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    read.is_ok()
        && text.starts_with("#!")
        && ["coracle", "k3s"].iter().any(|caller| text.contains(&format!("{caller} {name}")))
}
