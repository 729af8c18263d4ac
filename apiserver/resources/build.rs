//! Extraction of the descriptions of built-in types and fields, for OpenAPI and `kubectl explain`.
//!
//! They are Kubernetes' texts, and come with the source of the crate k8s-openapi. That crate's own way to
//! them, the feature `schemars`, would compile a function for each of 700 types.

use std::error::Error;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::{env, fs, io};

/// Names the source directory of k8s-openapi where cargo cannot tell it.
const OVERRIDE: &str = "K8S_OPENAPI_SOURCE";
const RELEASE: &str = concat!("src/v1_", kubernetes::minor!());

fn main() -> ExitCode {
    // Cargo also runs this again when k8s-openapi changes.
    println!("cargo:rerun-if-env-changed={OVERRIDE}");
    if let Err(error) = write_descriptions() {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn write_descriptions() -> Result<(), Box<dyn Error>> {
    let version = built_version().ok_or("k8s-openapi no longer tells its version by `links`")?;
    let directory = source(&version)?.join(RELEASE);
    let mut lines = String::new();
    extract_all(&directory, &mut lines)
        .map_err(|error| format!("cannot read {}: {error}", directory.display()))?;
    if !lines.contains('\t') {
        return Err(format!(
            "{} has no descriptions in the form of k8s-openapi 0.29",
            directory.display()
        )
        .into());
    }
    Ok(fs::write(
        Path::new(&env::var_os("OUT_DIR").ok_or("cargo sets OUT_DIR")?).join("descriptions.txt"),
        lines,
    )?)
}

/// The version of k8s-openapi in this build. Its manifest has `links = "k8s-openapi-0.29.0"`, and cargo names a
/// variable after that. `Cargo.lock` would be wrong for `cargo install` without `--locked`.
fn built_version() -> Option<String> {
    env::vars_os().find_map(|(name, _)| {
        Some(name.to_str()?.strip_prefix("DEP_K8S_OPENAPI_")?.strip_suffix("_VERSION")?.to_owned())
    })
}

/// The directory of exactly this version.
fn source(version: &str) -> Result<PathBuf, String> {
    let name = format!("k8s-openapi-{version}");
    let links = format!("links = \"{name}\"");
    let is_it = |directory: &PathBuf| {
        fs::read_to_string(directory.join("Cargo.toml"))
            .is_ok_and(|manifest| manifest.contains(&links))
    };
    if let Some(given) = env::var_os(OVERRIDE).filter(|given| !given.is_empty()) {
        let wrong = format!(
            "{OVERRIDE}={} is not the source of {name}: correct or unset it",
            given.display()
        );
        return Some(PathBuf::from(given)).filter(is_it).ok_or(wrong);
    }
    let home = env::var_os("CARGO_HOME")
        .map(PathBuf::from)
        .or_else(|| Some(env::home_dir()?.join(".cargo")));
    let registries =
        home.and_then(|home| entries(&home.join("registry/src")).ok()).unwrap_or_default();
    let downloaded = registries.iter().map(|registry| registry.join(&name)).find(is_it);
    downloaded.or_else(|| vendored().into_iter().find(is_it)).ok_or_else(|| {
        format!(
            "the source of {name} is neither in cargo's registry nor among the vendored crates: \
             set {OVERRIDE} to the absolute path of the directory with its Cargo.toml"
        )
    })
}

/// The directories of the workspace's packages. Cargo answers only if all are present, as in a vendored build;
/// `cargo install` downloads fewer.
fn vendored() -> Vec<PathBuf> {
    let metadata = Command::new(env::var_os("CARGO").unwrap_or("cargo".into()))
        .args(["metadata", "--format-version=1", "--offline", "--locked"])
        .stderr(Stdio::inherit())
        .output();
    let json = metadata.map(|output| output.stdout).unwrap_or_default();
    let json = String::from_utf8_lossy(&json);
    let manifests = json.split(r#""manifest_path":""#).skip(1);
    manifests
        .filter_map(|rest| Some(Path::new(rest.split('"').next()?).parent()?.to_owned()))
        .collect()
}

/// Sorted, so that builds are reproducible.
fn entries(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths =
        fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

fn extract_all(directory: &Path, lines: &mut String) -> io::Result<()> {
    for path in entries(directory)? {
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
    let [listed, _] = kubernetes::SCHEMA;
    let is_served = listed.contains(&format!("# {name}"));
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
