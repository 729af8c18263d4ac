//! Access keys from a file in the format of `~/.aws/credentials`, or from the environment.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, ensure};

pub struct Credentials {
    pub id: String,
    pub secret: String,
    pub session_token: Option<String>,
}

impl Credentials {
    pub fn load(file: Option<&Path>, profile: &str) -> anyhow::Result<Self> {
        let Some(file) = file else {
            return Self::gather(&|name| std::env::var(name).ok())
                .context("a bucket needs --s3-credentials-file, or keys in the environment");
        };
        Self::parse(&base::textfile::read(file)?, profile)
            .with_context(|| format!("{}, profile {profile} (--s3-profile)", file.display()))
    }

    /// Lines before the first `[profile]` count too, so a file of variables is read as well.
    fn parse(text: &str, profile: &str) -> anyhow::Result<Self> {
        let (mut values, mut section) = (BTreeMap::new(), profile);
        for line in text.split(['\n', '\r']).map(str::trim) {
            if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                section = name.trim_start_matches("profile ").trim();
            } else if let Some((name, value)) = line.split_once(['=', ':'])
                && section == profile
            {
                let name = name.trim_start_matches("export ").trim().to_ascii_uppercase();
                // Keys have no blanks, so the rest is a comment.
                let value = value.split_whitespace().next().unwrap_or_default();
                values.insert(name, value.trim_matches(['"', '\'']).to_owned());
            }
        }
        Self::gather(&|name| values.get(name).cloned())
    }

    fn gather(value: &dyn Fn(&str) -> Option<String>) -> anyhow::Result<Self> {
        let optional = |name: &str| value(name).filter(|value| !value.is_empty());
        let required = |name: &str| {
            let value = optional(name).with_context(|| format!("{name} is missing"))?;
            let is_plain = value.bytes().all(|byte| byte.is_ascii_graphic());
            ensure!(is_plain, "{name} has a character that no key has");
            Ok(value)
        };
        Ok(Self {
            id: required("AWS_ACCESS_KEY_ID")?,
            secret: required("AWS_SECRET_ACCESS_KEY")?,
            session_token: optional("AWS_SESSION_TOKEN"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profiles_and_variables_are_read() {
        for text in [
            "[a]\r\naws_access_key_id = i # ours\r\naws_secret_access_key=s=\r\n[b]\naws_access_key_id=x",
            "export AWS_ACCESS_KEY_ID=\"i\"\nAWS_SECRET_ACCESS_KEY='s='\n#AWS_ACCESS_KEY_ID=x",
        ] {
            let read = Credentials::parse(text, "a").expect(text);
            assert_eq!([read.id, read.secret], ["i", "s="]);
        }
        assert!(
            Credentials::parse("[b]\naws_access_key_id=i\naws_secret_access_key=s", "a").is_err()
        );
    }
}
