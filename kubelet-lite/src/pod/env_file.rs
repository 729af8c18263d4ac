//! `fileKeyRef`: variables from a file that an earlier container has written to a volume.
//!
//! The file is the pod's, so it may be a link, a pipe or huge. Errors quote none of its content.

use std::io;
use std::path::Path;

use super::allowance::Allowance;
use super::container_spec::FileKeyRef;
use super::types::{Container, EnvVar, Pod};
use crate::layout::Layout;
use crate::runtime::host::untrusted;

/// Size of the file of a `fileKeyRef`. With a larger one the container does not start.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The container with plain values in place of its references to files. Blocking.
pub fn resolve(layout: &Layout, pod: &Pod, container: &Container) -> Result<Container, String> {
    let mut env = Vec::new();
    let (files, values) = (Allowance::of_env_files(), Allowance::of_variables());
    for variable in &container.env {
        let Some(wanted) = variable.value_from.as_ref().and_then(|from| from.file_key_ref.as_ref())
        else {
            env.push(variable.clone());
            continue;
        };
        let value = value(layout, pod, wanted, &files)?;
        values.spend(value.as_ref().map_or(0, String::len)).map_err(|error| error.to_string())?;
        env.extend(value.map(|value| EnvVar {
            name: variable.name.clone(),
            value: value.replace('$', "$$"), // Plain values are expanded.
            value_from: None,
        }));
    }
    Ok(Container { env, ..container.clone() })
}

fn value(
    layout: &Layout,
    pod: &Pod,
    wanted: &FileKeyRef,
    files: &Allowance,
) -> Result<Option<String>, String> {
    let FileKeyRef { volume_name, path, key, optional } = wanted;
    let volume = pod.spec.volumes.iter().find(|volume| volume.name == *volume_name);
    let volume = volume.ok_or_else(|| format!("fileKeyRef: volume {volume_name:?} not found"))?;
    let text = match read(&layout.volume(pod.uid(), volume), path) {
        Err(error) if *optional && error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text.map_err(|error| format!("couldn't read env file {path:?}: {error}"))?,
    };
    files.spend(text.len()).map_err(|error| error.to_string())?;
    match find(&text.replace("\r\n", "\n"), key) {
        Ok("") if *optional => Ok(None),
        Ok("") => Err(format!("environment variable key {key:?} not found in file {path:?}")),
        Ok(value) => Ok(Some(value.to_owned())),
        Err(line) => {
            Err(format!("couldn't parse env file {path:?}: line {line} is not NAME='value'"))
        }
    }
}

fn read(volume: &Path, path: &str) -> io::Result<String> {
    let bytes = untrusted::read(volume, Path::new(path), MAX_FILE_BYTES)?;
    io::read_to_string(bytes.as_slice())
}

/// The first value of `key`, empty if there is none; or the number of a malformed line before it.
fn find<'a>(text: &'a str, key: &str) -> Result<&'a str, usize> {
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        if !rest.starts_with('#') {
            let line = || text[..text.len() - rest.len()].matches('\n').count() + 1;
            let (name, value, after) = assignment(rest).ok_or_else(line)?;
            if name == key {
                return Ok(value);
            }
            rest = after;
        }
        rest = rest.split_once('\n').map_or("", |(_, next)| next.trim_start());
    }
    Ok("")
}

/// Name, value and the text after them.
fn assignment(text: &str) -> Option<(&str, &str, &str)> {
    const BLANKS: [char; 2] = [' ', '\t'];
    let (name, rest) = text.split_once('=')?;
    if name.is_empty() || name.contains('\n') || name.ends_with(BLANKS) {
        return None;
    }
    if rest.starts_with(BLANKS) {
        return Some((name, "", rest)); // As in a shell.
    }
    let (value, rest) = rest.strip_prefix('\'')?.split_once('\'')?;
    let rest = rest.trim_start_matches(BLANKS);
    (rest.is_empty() || rest.starts_with(['#', '\n'])).then_some((name, value, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_in_single_quotes() {
        for (text, expected) in [
            ("# A='0'\n\n  A='1' # one\nA='2'", Ok("1")),
            ("B='x\nA='\nA='$(B)\n\\n'", Ok("$(B)\n\\n")),
            ("A= '1'", Ok("")),
            ("B='1'\n", Ok("")),
            ("B='1'\nA=1", Err(2)),
            ("A ='1'", Err(1)),
            ("B\nA='1'", Err(1)),
            ("A='1", Err(1)),
            ("A='1'2", Err(1)),
        ] {
            assert_eq!(find(text, "A"), expected, "{text}");
        }
    }

    #[test]
    fn links_stay_in_the_volume() {
        let host = tempfile::tempdir().expect("a directory");
        let volume = host.path().join("volume");
        std::fs::create_dir(&volume).expect("a directory");
        std::fs::write(host.path().join("env"), "outside").expect("a file");
        std::fs::write(volume.join("env"), "inside").expect("a file");
        std::os::unix::fs::symlink("../env", volume.join("link")).expect("a link");
        assert_eq!(read(&volume, "link").expect("text"), "inside");
        assert!(read(&volume, ".").is_err());
    }
}
