//! Registry credentials from a pod's `imagePullSecrets`.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::keyring::{Account, Keyring, PullCredentials, Source, malformed};
use crate::pod::env::Values;
use crate::runtime::Reference;

/// Data keys of `kubernetes.io/dockerconfigjson` and the older `kubernetes.io/dockercfg` secrets.
const CONFIG_JSON: &str = ".dockerconfigjson";
const CONFIG: &str = ".dockercfg";

#[derive(Deserialize)]
struct Config {
    auths: BTreeMap<String, Account>,
}

/// Matching credentials of all secrets, and what is wrong with secrets.
pub(crate) fn find(
    secrets: &[(&str, Option<&Values>)],
    image: &str,
) -> (Vec<PullCredentials>, Vec<String>) {
    let Ok(image) = Reference::parse(image) else {
        return (vec![], vec![]); // The pull itself refuses the name.
    };
    let (mut keyring, mut faults) = (Keyring::new(&image), vec![]);
    for (secret, values) in secrets {
        let Some(values) = values else {
            faults.push((*secret).to_owned());
            continue;
        };
        let reasons = match accounts(values) {
            Ok(accounts) => keyring.add(&Source::Secret((*secret).to_owned()), accounts),
            Err(reason) => vec![reason],
        };
        faults.extend(reasons.iter().map(|reason| format!("{secret}: {reason}")));
    }
    (keyring.sorted(), faults)
}

fn accounts(secret: &Values) -> Result<BTreeMap<String, Account>, String> {
    if let Some(json) = secret.get(CONFIG_JSON) {
        let config: Result<Config, _> = serde_json::from_slice(json);
        return Ok(config.map_err(|error| malformed(CONFIG_JSON, &error))?.auths);
    }
    let json = secret.get(CONFIG).ok_or_else(|| format!("it has no {CONFIG_JSON}"))?;
    serde_json::from_slice(json).map_err(|error| malformed(CONFIG, &error))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(key: &str, json: &str) -> Values {
        Values::from([(key.to_owned(), json.as_bytes().to_vec())])
    }

    fn users(secrets: &[&Values], image: &str) -> String {
        let named: Vec<_> = secrets.iter().map(|secret| ("s", Some(*secret))).collect();
        let (found, faults) = find(&named, image);
        assert_eq!(faults, Vec::<String>::new());
        let users = found.iter().map(|one| format!("{}/{}", one.auth.username, one.auth.password));
        users.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn every_match_is_tried_the_most_specific_first() {
        let first = secret(
            CONFIG_JSON,
            r#"{"auths": {
                "registry.example:5000": {"username": "a", "password": "1"},
                "https://index.docker.io/v1/": {"username": "hub", "password": "4"},
                "*.example.com": {"username": "glob", "password": "5"},
                "https://v2.example.org/v2/": {"username": "v2", "password": "6"}}}"#,
        );
        let second = secret(
            CONFIG_JSON,
            r#"{"auths": {
                "http://registry.example:5000/team/": {"auth": "YjoyOjM="},
                "registry.example:5000": {"username": "c", "password": "7"},
                "eu.example.com": {"username": "exact", "password": "8"}}}"#,
        );
        for (image, expected) in [
            ("registry.example:5000/web:1", "a/1 c/7"),
            ("registry.example:5000/team/web", "b/2:3 a/1 c/7"),
            ("registry.example:5000/teams/web", "a/1 c/7"),
            ("registry.example/web", ""),
            ("nginx", "hub/4"),
            (
                "docker.io/library/nginx@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
                "hub/4",
            ),
            ("eu.example.com/web", "exact/8 glob/5"),
            ("us.example.com/web", "glob/5"),
            ("a.us.example.com/web", ""),
            ("example.com/web", ""),
            ("v2.example.org/web", "v2/6"),
            ("quay.io/web", ""),
        ] {
            assert_eq!(users(&[&first, &second], image), expected, "{image}");
        }
    }

    #[test]
    fn old_secrets_and_all_forms_of_base64_are_read() {
        // `u??:p~>` is `dT8/OnB+Pg==`, in URL-safe letters `dT8_OnB-Pg`.
        for auth in
            ["dT8/OnB+Pg==", "dT8/OnB+Pg", "dT8_OnB-Pg==", "dT8_OnB-Pg", "dT8/\\nOnB+Pg==\\n"]
        {
            let old = secret(CONFIG, &format!(r#"{{"quay.io": {{"auth": "{auth}"}}}}"#));
            assert_eq!(users(&[&old], "quay.io/a"), "u??/p~>", "{auth}");
        }
        let both = r#"{"quay.io": {"username": "x", "password": "y", "auth": "YTpi"}}"#;
        assert_eq!(users(&[&secret(CONFIG, both)], "quay.io/a"), "a/b");
    }

    #[test]
    fn a_malformed_secret_is_not_quoted() {
        let files = [
            secret(CONFIG_JSON, r#"{"auths": {"quay.io": "MARKER"}}"#),
            secret(CONFIG, r#"{"quay.io": "MARKER"}"#),
        ];
        for file in files {
            let (_, faults) = find(&[("s", Some(&file))], "quay.io/a");
            assert!(faults[0].contains("line 1") && !faults[0].contains("MARKER"), "{faults:?}");
        }
    }

    #[test]
    fn only_so_many_users_are_tried() {
        let entry = |at| format!(r#""{}.io": {{"username": "u{at}"}}"#, "*".repeat(at));
        let entries: Vec<String> = (1..100).map(entry).collect();
        let many = secret(CONFIG_JSON, &format!(r#"{{"auths": {{{}}}}}"#, entries.join(",")));
        assert_eq!(find(&[("s", Some(&many))], "quay.io/a").0.len(), 32);
    }

    #[test]
    fn unusable_secrets_are_named() {
        let broken = secret(CONFIG_JSON, "{");
        let auth = secret(CONFIG_JSON, r#"{"auths": {"quay.io": {"auth": "%"}}}"#);
        let other = secret("password", "x");
        let secrets =
            [("gone", None), ("b", Some(&broken)), ("a", Some(&auth)), ("o", Some(&other))];
        let (found, faults) = find(&secrets, "quay.io/a");
        assert!(found.is_empty());
        assert_eq!(faults[0], "gone");
        assert!(faults[1].starts_with("b: .dockerconfigjson: "), "{faults:?}");
        assert_eq!(faults[2], "a: entry quay.io: its auth is not base64");
        assert_eq!(faults[3], "o: it has no .dockerconfigjson");
    }
}
