//! The directory of one registry as containerd reads it: `hosts.toml`, or else Docker's certificates.

use std::path::{Path, PathBuf};

use base::error::chain;
use base::order::Order;
use http::{HeaderName, HeaderValue};
use toml::{Table, Value};

use super::endpoint::{Endpoint, Scheme, Tls};
use super::registries::is_open;

const FILE: &str = "hosts.toml";

/// The endpoints of `registry` in their order. `notes` gets the settings that have no effect.
pub(super) fn read(
    directory: &Path,
    registry: &str,
    notes: &mut Vec<String>,
) -> Result<Vec<Endpoint>, String> {
    let path = directory.join(FILE);
    let text = match base::textfile::read(&path) {
        Err(error) if error.is_not_found() => String::new(),
        read => read.map_err(|error| chain(&error))?,
    };
    let mut reader = Reader { directory, notes: vec![] };
    let (place, endpoints) = match text.is_empty() {
        true => (directory, reader.certificates(registry)),
        false => (path.as_path(), reader.hosts(&text, registry)),
    };
    let placed = |text: String| format!("{}: {text}", place.display());
    notes.extend(reader.notes.into_iter().map(placed));
    endpoints.map_err(placed)
}

struct Reader<'a> {
    directory: &'a Path,
    notes: Vec<String>,
}

impl Reader<'_> {
    /// `*.crt` are authorities; `*.cert` is a client's certificate, with its key in `*.key` or in itself.
    fn certificates(&mut self, registry: &str) -> Result<Vec<Endpoint>, String> {
        let mut names = base::file::list(self.directory).map_err(|error| error.to_string())?;
        names.order();
        let (mut endpoint, mut pairs) = (Endpoint::of(registry), vec![]);
        for name in names {
            let path = self.directory.join(&name);
            match Path::new(&name).extension().and_then(|extension| extension.to_str()) {
                // Docker's directory is root's, and so may be a file in it.
                Some("crt" | "cert") if !is_open(&path, &mut self.notes) => {}
                Some("crt") => endpoint.tls.authorities.push(path),
                Some("cert") => {
                    let key = Some(path.with_extension("key")).filter(|key| key.exists());
                    if key.as_ref().is_none_or(|key| is_open(key, &mut self.notes)) {
                        pairs.push((path.clone(), key.unwrap_or(path)));
                    }
                }
                Some("key") => {}
                _ if name == FILE => {}
                _ => self.notes.push(format!(
                    "{name:?} is not used: only {FILE}, *.crt, *.cert and *.key are"
                )),
            }
        }
        endpoint.tls.client = self.first_pair(pairs);
        Ok(vec![endpoint])
    }

    /// The tables `[host."…"]` in the file's order, and last the server, whose fields are the file's own.
    fn hosts(&mut self, text: &str, registry: &str) -> Result<Vec<Endpoint>, String> {
        let file = text.parse::<Table>().map_err(|error| {
            // The error's own text quotes the line, which may have a password.
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            format!("line {}: {}", before.matches('\n').count() + 1, error.message())
        })?;
        let lower = |(key, value): (String, Value)| (key.to_ascii_lowercase(), value);
        let mut file: Table = file.into_iter().map(lower).collect();
        let mut endpoints = vec![];
        if let Some(hosts) = file.remove("host") {
            for (address, fields) in table("host", &hosts)? {
                let endpoint = Endpoint::at(address)?;
                let place = format!("host.{address:?}");
                endpoints.push(self.complete(endpoint, table(&place, fields)?, &(place + "."))?);
            }
        }
        let server = match file.remove("server") {
            None => Endpoint::of(registry),
            Some(server) => match string("server", &server)? {
                "" => Endpoint::of(registry),
                address => Endpoint::at(address).map_err(|fault| format!("server: {fault}"))?,
            },
        };
        endpoints.push(self.complete(server, &file, "")?);
        Ok(endpoints)
    }

    fn complete(
        &mut self,
        mut endpoint: Endpoint,
        fields: &Table,
        prefix: &str,
    ) -> Result<Endpoint, String> {
        let mut overrides_path = false;
        for (key, value) in fields {
            let field = &format!("{prefix}{key}");
            // containerd's reader of TOML matches fields in any letter case.
            match key.to_ascii_lowercase().as_str() {
                "capabilities" => capabilities(&mut endpoint, field, value)?,
                "ca" => endpoint.tls.authorities = self.paths(field, value)?,
                "client" => endpoint.tls.client = self.client(field, value)?,
                "skip_verify" => endpoint.tls.skips_verification = boolean(field, value)?,
                "override_path" => overrides_path = boolean(field, value)?,
                "header" => headers(&mut endpoint, field, value)?,
                "dial_timeout" => {
                    let timeout = base::duration::parse(string(field, value)?);
                    let timeout = timeout.map_err(|error| format!("{field}: {error}"))?;
                    if !timeout.is_zero() {
                        endpoint.connect_timeout = timeout;
                    }
                }
                // In the files that k3s and RKE2 write.
                "rewrite" => {
                    for (pattern, replacement) in table(field, value)? {
                        endpoint.add_rewrite(pattern, string(field, replacement)?)?;
                    }
                }
                _ => self.notes.push(format!("{field} is unknown, and has no effect")),
            }
        }
        if !overrides_path {
            endpoint.complete_path();
        }
        // As containerd: settings for TLS make it try TLS first, unless the port tells otherwise.
        let has_own_port = endpoint.host.rsplit_once(':').is_some_and(|(_, port)| port != "80");
        if endpoint.scheme == Scheme::Http && has_own_port && endpoint.tls != Tls::default() {
            endpoint.scheme = Scheme::Either;
        }
        Ok(endpoint)
    }

    fn paths(&self, field: &str, value: &Value) -> Result<Vec<PathBuf>, String> {
        Ok(strings(field, value)?.into_iter().map(|path| self.directory.join(path)).collect())
    }

    /// One file with certificate and key, or a list of such files and of pairs of files.
    fn client(&mut self, field: &str, value: &Value) -> Result<Option<(PathBuf, PathBuf)>, String> {
        let mut pairs = vec![];
        for item in items(value) {
            pairs.push(match &self.paths(field, item)?[..] {
                [both] => (both.clone(), both.clone()),
                [both, none] if none == self.directory => (both.clone(), both.clone()),
                [certificate, key] => (certificate.clone(), key.clone()),
                _ => return Err(format!("{field} must be like [[\"a.cert\", \"a.key\"]]")),
            });
        }
        Ok(self.first_pair(pairs))
    }

    fn first_pair(&mut self, pairs: Vec<(PathBuf, PathBuf)>) -> Option<(PathBuf, PathBuf)> {
        let mut pairs = pairs.into_iter();
        let first = pairs.next();
        self.notes.extend(pairs.map(|(certificate, _)| {
            format!(
                "{} is not used: only a host's first client certificate is",
                certificate.display()
            )
        }));
        first
    }
}

fn capabilities(endpoint: &mut Endpoint, field: &str, value: &Value) -> Result<(), String> {
    let names: Vec<String> = strings(field, value)?.into_iter().map(str::to_lowercase).collect();
    let known = ["pull", "resolve", "push", "referrers"];
    if let Some(name) = names.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(format!("{field}: {name:?} is none of {}", known.join(", ")));
    }
    let has = |wanted: &str| names.is_empty() || names.iter().any(|name| name == wanted);
    (endpoint.pulls, endpoint.resolves) = (has("pull"), has("resolve"));
    Ok(())
}

fn headers(endpoint: &mut Endpoint, field: &str, value: &Value) -> Result<(), String> {
    for (name, values) in table(field, value)? {
        let invalid = || format!("{field}.{name} is no valid header");
        let header = HeaderName::from_bytes(name.as_bytes()).map_err(|_| invalid())?;
        for value in strings(&format!("{field}.{name}"), values)? {
            let mut value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?;
            value.set_sensitive(true);
            endpoint.headers.try_append(header.clone(), value).map_err(|_| invalid())?;
        }
    }
    Ok(())
}

/// The items of a list, or the value alone.
fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

fn strings<'a>(field: &str, value: &'a Value) -> Result<Vec<&'a str>, String> {
    items(value).iter().map(|item| string(field, item)).collect()
}

fn string<'a>(field: &str, value: &'a Value) -> Result<&'a str, String> {
    value.as_str().ok_or_else(|| format!("{field} must be text in quotes"))
}

fn boolean(field: &str, value: &Value) -> Result<bool, String> {
    value.as_bool().ok_or_else(|| format!("{field} must be true or false, without quotes"))
}

fn table<'a>(field: &str, value: &'a Value) -> Result<&'a Table, String> {
    value.as_table().ok_or_else(|| format!("{field} must be a table: [{field}]"))
}
