//! Writer for kubeconfigs with embedded credentials, in the form of kubeadm's `admin.conf`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::files::Pair;

/// A kubeconfig of one cluster, one user and one context.
#[derive(Debug)]
pub struct Kubeconfig<'a> {
    pub cluster: &'a str,
    pub user: &'a str,
    pub context: &'a str,
    pub server: &'a str,
    /// PEM of the authorities that sign the server's certificate; may be empty.
    pub authorities: &'a str,
    pub credentials: Credentials<'a>,
}

/// Credentials of a kubeconfig's user. Never printed.
pub enum Credentials<'a> {
    Certificate(&'a Pair),
    /// A key whose certificate has not been signed yet.
    Key(&'a str),
    Token(&'a str),
}

impl std::fmt::Debug for Credentials<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            Self::Certificate(_) => "Certificate",
            Self::Key(_) => "Key",
            Self::Token(_) => "Token",
        })
    }
}

impl Kubeconfig<'_> {
    pub fn render(&self) -> String {
        let (cluster, user, context) =
            (scalar(self.cluster), scalar(self.user), scalar(self.context));
        let authorities = match self.authorities {
            "" => String::new(),
            pem => format!("    certificate-authority-data: {}\n", STANDARD.encode(pem)),
        };
        let credentials = match &self.credentials {
            Credentials::Certificate(pair) => format!(
                "    client-certificate-data: {}\n    client-key-data: {}\n",
                STANDARD.encode(&pair.certificate),
                STANDARD.encode(&pair.key)
            ),
            Credentials::Key(key) => format!("    client-key-data: {}\n", STANDARD.encode(key)),
            Credentials::Token(token) => format!("    token: {}\n", scalar(token)),
        };
        format!(
            "apiVersion: v1\n\
             kind: Config\n\
             clusters:\n\
             - name: {cluster}\n\
             \x20 cluster:\n\
             {authorities}\
             \x20   server: {server}\n\
             contexts:\n\
             - name: {context}\n\
             \x20 context:\n\
             \x20   cluster: {cluster}\n\
             \x20   user: {user}\n\
             current-context: {context}\n\
             preferences: {{}}\n\
             users:\n\
             - name: {user}\n\
             \x20 user:\n\
             {credentials}",
            server = scalar(self.server),
        )
    }
}

/// Renders a kubeconfig for one cluster, one user and one context, all called `name`.
pub fn kubeconfig(name: &str, server: &str, ca_pem: &str, user: &Pair) -> String {
    let kubeconfig = Kubeconfig {
        cluster: name,
        user: name,
        context: name,
        server,
        authorities: ca_pem,
        credentials: Credentials::Certificate(user),
    };
    kubeconfig.render()
}

/// A YAML string, quoted unless it is certainly read as a string without quotes.
fn scalar(text: &str) -> String {
    let plain = |character: char| character.is_ascii_alphanumeric() || "-_./@:".contains(character);
    let begins = text.starts_with(|first: char| first.is_ascii_alphabetic());
    let is_word = !["true", "false", "null", "yes", "no", "on", "off", "y", "n"]
        .contains(&text.to_lowercase().as_str());
    if begins && is_word && text.chars().all(plain) && !text.ends_with(':') {
        return text.to_owned();
    }
    let mut quoted = String::from("\"");
    for character in text.chars() {
        match character {
            '"' | '\\' => quoted.extend(['\\', character]),
            control if control.is_control() => {
                quoted.push_str(&format!("\\U{:08x}", u32::from(control)));
            }
            other => quoted.push(other),
        }
    }
    quoted + "\""
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_yaml_reads_otherwise_are_quoted() {
        for (text, expected) in [
            ("kubernetes-admin@kubernetes", "kubernetes-admin@kubernetes"),
            ("system:node:n1", "system:node:n1"),
            ("yes", "\"yes\""),
            ("12", "\"12\""),
            ("a: b", "\"a: b\""),
            ("say \"hi\"", "\"say \\\"hi\\\"\""),
            ("", "\"\""),
        ] {
            assert_eq!(scalar(text), expected);
            let document = format!("name: {}\n", scalar(text));
            let read: std::collections::BTreeMap<String, String> =
                serde_saphyr::from_str(&document).expect("YAML");
            assert_eq!(read["name"], text);
        }
    }
}
