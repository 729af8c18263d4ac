//! Extraction of the descriptions of built-in types and fields, for OpenAPI and `kubectl explain`.
//!
//! They are Kubernetes' texts, and come with the source of the crate k8s-openapi. That crate's own way to
//! them, the feature `schemars`, would compile a function for each of 700 types.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// Names the source directory of k8s-openapi where it is neither in cargo's registry nor in `vendor/`.
const OVERRIDE: &str = "K8S_OPENAPI_SOURCE";
const RELEASE: &str = "src/v1_37";
const TABLE: &str = include_str!("../../lib/objects/src/schema/v1_37.txt");

fn main() -> io::Result<()> {
    println!("cargo:rerun-if-env-changed={OVERRIDE}");
    let mut lines = String::new();
    match source() {
        Some(source) => extract_all(&source, &mut lines)?,
        None => println!("cargo:warning=kubectl explain will show no descriptions: set {OVERRIDE}"),
    }
    let out = env::var_os("OUT_DIR").expect("cargo sets it");
    fs::write(Path::new(&out).join("descriptions.txt"), lines)
}

fn source() -> Option<PathBuf> {
    let home = env::var_os("CARGO_HOME")
        .map(PathBuf::from)
        .or_else(|| Some(env::home_dir()?.join(".cargo")));
    let registries = home.into_iter().flat_map(|home| entries(&home.join("registry/src")));
    let crates =
        [PathBuf::from("../vendor")].into_iter().chain(registries).flat_map(|dir| entries(&dir));
    let found = crates.filter(|path| {
        path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("k8s-openapi"))
    });
    let candidates = env::var_os(OVERRIDE).map(PathBuf::from).into_iter().chain(found);
    candidates.map(|path| path.join(RELEASE)).find(|path| path.is_dir())
}

/// Sorted, so that builds are reproducible.
fn entries(directory: &Path) -> Vec<PathBuf> {
    let listed = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths: Vec<_> = listed.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

fn extract_all(directory: &Path, lines: &mut String) -> io::Result<()> {
    for path in entries(directory) {
        if path.is_dir() {
            extract_all(&path, lines)?;
        } else {
            extract(&fs::read_to_string(path)?, lines);
        }
    }
    Ok(())
}

/// Writes `# definition`, then for the type itself and each field: name, tab, quoted text.
fn extract(source: &str, lines: &mut String) -> Option<()> {
    let name = source.lines().next()?.strip_prefix("// Generated from definition io.k8s.")?;
    let is_served = TABLE.contains(&format!("# {name}"));
    let (_, schema) = source.split_once("json_schema!(").filter(|_| is_served)?;
    writeln!(lines, "# {name}").ok()?;
    let mut field = Some("");
    for line in schema.lines() {
        if let Some(property) = line.strip_prefix("                \"") {
            field = property.split('"').next();
        } else if let Some((_, rest)) = line.split_once("\"description\"")
            && let Some(field) = field.take()
        {
            writeln!(lines, "{field}\t{}", &rest[rest.find('"')?..=rest.rfind('"')?]).ok()?;
        }
    }
    Some(())
}
