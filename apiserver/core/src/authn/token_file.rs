//! Static tokens: lines of `token,user,uid,"group,group"`.

use std::collections::HashMap;
use std::path::Path;

use apiserver_external::config_file::file::{self, FileError};
use aws_lc_rs::digest::{SHA256, digest};
use objects::Identity;

/// Users by the hash of their token, so that the time of a look-up tells nothing about tokens.
pub struct TokenFile(HashMap<Vec<u8>, Identity>);

fn hash(token: &str) -> Vec<u8> {
    digest(&SHA256, token.as_bytes()).as_ref().to_vec()
}

impl TokenFile {
    pub fn read(path: &Path) -> Result<Self, FileError> {
        file::read(path, Self::parse)
    }

    fn parse(text: &str) -> Result<Self, String> {
        let mut users = HashMap::new();
        for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
            let malformed =
                || format!("line {number} is not token,user,uid or token,user,uid,\"group,group\"");
            let columns = columns(line).ok_or_else(malformed)?;
            let [token, user, uid, groups @ ..] = &columns[..] else { return Err(malformed()) };
            if token.is_empty() || user.is_empty() || groups.len() > 1 {
                return Err(malformed());
            }
            let groups: Vec<&str> =
                groups.iter().flat_map(|list| list.split_terminator(',')).collect();
            let identity = Identity { uid: uid.clone(), ..Identity::new(user, &groups) };
            if users.insert(hash(token), identity).is_some() {
                return Err(format!("line {number} repeats a token"));
            }
        }
        Ok(Self(users))
    }

    pub(super) fn authenticate(&self, token: &str) -> Option<Identity> {
        self.0.get(&hash(token)).cloned()
    }
}

/// A line of CSV; `None` if a quote is not closed.
fn columns(line: &str) -> Option<Vec<String>> {
    let (mut columns, mut is_quoted) = (vec![String::new()], false);
    let mut characters = line.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '"' if !is_quoted || characters.next_if_eq(&'"').is_none() => is_quoted = !is_quoted,
            ',' if !is_quoted => columns.push(String::new()),
            _ => columns.last_mut()?.push(character),
        }
    }
    (!is_quoted).then_some(columns)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_name_users_and_errors_no_tokens() {
        let file = TokenFile::parse("a,ann,\r\n\nb,\"b\"\"ob\",,\"x,y\"\n").unwrap();
        assert_eq!(file.authenticate("a"), Some(Identity::new("ann", &[])));
        assert_eq!(file.authenticate("b"), Some(Identity::new("b\"ob", &["x", "y"])));
        assert_eq!(file.authenticate(""), None);
        for line in ["s3,ann", ",ann,1", "s3,ann,1,\"x", "s3,ann,1,x,y", "s3cret,bob,2"] {
            let error = TokenFile::parse(&format!("s3cret,ann,1\n{line}")).err().expect(line);
            assert!(error.starts_with("line 2 ") && !error.contains("s3"), "{error}");
        }
    }
}
