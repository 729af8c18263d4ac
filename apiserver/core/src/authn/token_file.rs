//! Static tokens: lines of `token,user,uid,"group,group"`.

use std::collections::HashMap;
use std::path::Path;

use apiserver_external::config_file::file::{self, FileError};
use aws_lc_rs::digest::{SHA256, digest};
use csv::{Position, ReaderBuilder, StringRecord};
use objects::Identity;

const FORM: &str = "token,user,uid or token,user,uid,\"group,group\"";

/// Users by the hash of their token, so that the time of a look-up tells nothing about tokens.
pub struct TokenFile(HashMap<Vec<u8>, Identity>);

fn hash(token: &str) -> Vec<u8> {
    digest(&SHA256, token.as_bytes()).as_ref().to_vec()
}

impl TokenFile {
    pub fn read(path: &Path) -> Result<Self, FileError> {
        let warn = |warning: String| tracing::warn!("{}: {warning}", path.display());
        file::read(path, |text| Self::parse(text, warn))
    }

    /// Takes every file that kube-apiserver takes. Messages name only lines, since any column may hold a token.
    fn parse(text: &str, mut warn: impl FnMut(String)) -> Result<Self, String> {
        let mut users = HashMap::new();
        let mut reader =
            ReaderBuilder::new().has_headers(false).flexible(true).from_reader(text.as_bytes());
        for record in reader.records() {
            let record = record.map_err(|_| format!("it is not CSV with lines of {FORM}"))?;
            // A record's position lies before the empty lines above it.
            let start = record.position().map_or(0, Position::byte) as usize;
            let source = text[start..].trim_start_matches(['\r', '\n']);
            let line = || 1 + text[..text.len() - source.len()].matches('\n').count();
            if !is_strictly_quoted(&record, source) {
                return Err(format!("line {} has a stray or unclosed quote: write {FORM}", line()));
            }
            let columns: Vec<&str> = record.iter().collect();
            let [token, user, uid, ref rest @ ..] = columns[..] else {
                if record.len() == 1 && record[0].trim().is_empty() {
                    continue;
                }
                return Err(format!("line {} is not {FORM}", line()));
            };
            if token.is_empty() || user.is_empty() {
                warn(format!("line {} lacks a token or a user, and is skipped", line()));
                continue;
            }
            if rest.len() > 1 {
                warn(format!(
                    "line {} has columns after the fourth, which are ignored: \
                     several groups need quotes, as \"group,group\"",
                    line()
                ));
            }
            let groups = rest.first().into_iter().flat_map(|list| list.split(','));
            let groups: Vec<&str> = groups.filter(|group| !group.is_empty()).collect();
            // Upstream keeps them, and trimming could put a user into a group with more rights.
            if [token, user, uid].iter().chain(&groups).any(|value| value.trim() != *value) {
                warn(format!(
                    "line {} has blanks around a value, which count as part of it",
                    line()
                ));
            }
            let identity = Identity { uid: uid.to_owned(), ..Identity::new(user, &groups) };
            if users.insert(hash(token), identity).is_some() {
                warn(format!("line {} repeats a token, and replaces the earlier line", line()));
            }
        }
        Ok(Self(users))
    }

    pub(super) fn authenticate(&self, token: &str) -> Option<Identity> {
        self.0.get(&hash(token)).cloned()
    }
}

/// True if `source` begins with the record as RFC 4180 spells it. `csv` has no strict mode: after an unclosed quote
/// it would make the tokens of the next lines the name of a group, which that user can read.
fn is_strictly_quoted(record: &StringRecord, source: &str) -> bool {
    let rest = record.iter().try_fold(source, |rest, column| {
        let quoted = format!("\"{}\"", column.replace('"', "\"\""));
        let spelling =
            if rest.starts_with('"') || column.contains('"') { quoted.as_str() } else { column };
        let rest = rest.strip_prefix(spelling)?;
        Some(rest.strip_prefix(',').unwrap_or(rest))
    });
    rest.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_name_users() {
        let text = "a,ann,\r\n\r\n \nb,\"b\"\"ob\",,\"x,y\"\r\n\"c\",cy,,\nd,di,,\"x\ny\"";
        let file = TokenFile::parse(text, |warning| panic!("{warning}")).unwrap();
        assert_eq!(file.authenticate("a"), Some(Identity::new("ann", &[])));
        assert_eq!(file.authenticate("b"), Some(Identity::new("b\"ob", &["x", "y"])));
        assert_eq!(file.authenticate("c"), Some(Identity::new("cy", &[])));
        assert_eq!(file.authenticate("d"), Some(Identity::new("di", &["x\ny"])));
    }

    #[test]
    fn what_upstream_starts_with_gets_a_warning_without_tokens() {
        for (line, token, expected) in [
            ("s3,bob,,\"x,y\",", "s3", Some(Identity::new("bob", &["x", "y"]))),
            ("s3,bob,,x,system:masters", "s3", Some(Identity::new("bob", &["x"]))),
            ("s3cret,bob,", "s3cret", Some(Identity::new("bob", &[]))),
            ("s3, bob,", "s3", Some(Identity::new(" bob", &[]))),
            (",,,", "", None),
            (",s3,1", "", None),
            ("s3,,1", "s3", None),
        ] {
            let mut warnings = Vec::new();
            let text = format!("s3cret,ann,1\r\n\r\n{line}\r\n");
            let file = TokenFile::parse(&text, |warning| warnings.push(warning)).expect(line);
            assert_eq!(file.authenticate(token), expected, "{line}");
            let [warning] = &warnings[..] else { panic!("{line}: {warnings:?}") };
            assert!(warning.starts_with("line 3 ") && !warning.contains("s3"), "{warning}");
        }
    }

    #[test]
    fn errors_name_the_line_and_no_token() {
        for lines in [
            "s3,ann",
            "s3;ann;1",
            "s3,ann,1,\"x",
            "s3,ann,1, \"x,y\"",
            "s3,ann,1,\"x\"y",
            "s3,ann,1,\"x\ns3b,bob,2,\"y\n",
        ] {
            let error = TokenFile::parse(&format!("s3cret,ann,1\n{lines}"), drop).err();
            let error = error.expect(lines);
            assert!(error.starts_with("line 2 ") && !error.contains("s3"), "{error}");
        }
    }
}
