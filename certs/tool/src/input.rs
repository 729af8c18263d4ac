//! Inputs of commands: files, `-` for standard input, and CFSSL's `env:VARIABLE` and `file:FILE` for
//! authorities and keys.

use std::fs;
use std::io::Read;
use std::os::unix::fs::MetadataExt;

use anyhow::{Context, bail};
use certs::x509::{Certificate, Issuer, PrivateKey, Request};

use crate::json::Document;
use crate::log;

/// Name of an input in messages.
pub(crate) fn name_of(file: &str) -> &str {
    if file == "-" { "standard input" } else { file }
}

/// Reads a text file, or standard input for `-`.
pub(crate) fn read(file: &str) -> anyhow::Result<String> {
    match file {
        "-" => Ok(base::textfile::read_from(std::io::stdin().lock(), name_of(file))?),
        _ => Ok(base::textfile::read(file.as_ref())?),
    }
}

/// `FILE`, `file:FILE` or `env:VARIABLE`.
pub(crate) fn read_prefixed(place: &str) -> anyhow::Result<String> {
    match place.split_once(':') {
        None => read(place),
        Some(("file", file)) => read(file),
        Some(("env", variable)) => read_environment(variable),
        Some((prefix, _)) => {
            bail!("{place}: the prefix {prefix}: is not known, only file: and env: are")
        }
    }
}

/// PEM in an environment variable. Its line breaks may be written as `\n`, because files with one variable
/// per line cannot contain real ones.
fn read_environment(variable: &str) -> anyhow::Result<String> {
    match std::env::var(variable) {
        Ok(text) if !text.contains('\n') => Ok(text.replace("\\n", "\n")),
        Ok(text) => Ok(text),
        Err(std::env::VarError::NotPresent) => {
            bail!("the environment variable {variable} is not set")
        }
        Err(std::env::VarError::NotUnicode(_)) => {
            bail!("the environment variable {variable} is not UTF-8")
        }
    }
}

pub(crate) fn read_json(file: &str) -> anyhow::Result<Document> {
    Ok(Document::parse(name_of(file), read(file)?)?)
}

pub(crate) fn read_certificate(place: &str) -> anyhow::Result<Certificate> {
    Certificate::from_pem(&read_prefixed(place)?).with_context(|| name_of(place).to_owned())
}

/// All certificates of a file: one or more in PEM, or one in DER.
pub(crate) fn read_certificates(file: &str) -> anyhow::Result<Vec<Certificate>> {
    let name = name_of(file);
    let mut bytes = Vec::new();
    let reading = match file {
        "-" => std::io::stdin().lock().read_to_end(&mut bytes),
        _ => fs::File::open(file).and_then(|mut file| file.read_to_end(&mut bytes)),
    };
    reading.with_context(|| format!("cannot read {name}"))?;
    let certificates = match base::textfile::decode(&bytes) {
        Ok(text) => Certificate::all_from_pem(&text),
        Err(base::textfile::NotText::Der) => {
            Certificate::from_der(&bytes).map(|certificate| vec![certificate])
        }
        Err(reason) => bail!("{name} is not text: {reason}"),
    };
    let certificates = certificates.with_context(|| name.to_owned())?;
    if certificates.is_empty() {
        bail!("{name}: no PEM block of a certificate is in it");
    }
    Ok(certificates)
}

pub(crate) fn read_request(file: &str) -> anyhow::Result<Request> {
    parse_request(file, &read(file)?)
}

/// The request in `text`, which came from `file`.
pub(crate) fn parse_request(file: &str, text: &str) -> anyhow::Result<Request> {
    Request::from_pem(text).with_context(|| name_of(file).to_owned())
}

/// Reads a private key. Warns if others can read its file.
pub(crate) fn read_key(place: &str) -> anyhow::Result<PrivateKey> {
    warn_of_readers(place);
    PrivateKey::from_pem(&read_prefixed(place)?).with_context(|| name_of(place).to_owned())
}

/// An authority's certificate and key, which must belong together.
pub(crate) fn read_issuer(certificate: &str, key: &str) -> anyhow::Result<Issuer> {
    let issuer = Issuer::new(read_certificate(certificate)?, read_key(key)?);
    issuer.with_context(|| format!("{} and {}", name_of(certificate), name_of(key)))
}

fn warn_of_readers(place: &str) {
    const OTHERS: u32 = 0o004;
    let file = place.strip_prefix("file:").unwrap_or(place);
    if fs::metadata(file).is_ok_and(|metadata| metadata.is_file() && metadata.mode() & OTHERS != 0)
    {
        log::warning!("{file} is a private key that everyone can read: chmod 600 {file}");
    }
}
