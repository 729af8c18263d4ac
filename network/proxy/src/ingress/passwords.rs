//! Users with the password hashes that `htpasswd` writes, and the check of a request's credentials.

use std::collections::{BTreeMap, HashSet};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use client::light::Secret;
use data_encoding::BASE64;
use http::HeaderMap;
use http::header::AUTHORIZATION;
use md5::Md5;
use sha2::{Digest, Sha256};
use tokio::sync::Semaphore;

/// Those that `htpasswd -C` accepts. Another cost gets 403 and an event.
const BCRYPT_COSTS: RangeInclusive<u32> = 4..=17;
/// Of the header. `htpasswd` takes names and passwords of 255 bytes.
const MAX_CREDENTIALS: usize = 1024;
/// Hashes that are computed at once, so that guessing clients leave processors for the cluster.
const MAX_CHECKS: usize = 2;
/// Valid passwords that are not hashed again. A full cache is emptied.
const MAX_REMEMBERED: usize = 4096;

/// Hashes by name.
#[derive(PartialEq, Eq)]
pub struct Users(BTreeMap<String, String>);

/// A Secret whose users are read once, however many Ingresses name it.
pub struct UserSecret {
    secret: Arc<Secret>,
    file: OnceLock<Result<Arc<Users>, String>>,
    map: OnceLock<Result<Arc<Users>, String>>,
}

impl UserSecret {
    pub fn new(secret: Arc<Secret>) -> Self {
        Self { secret, file: OnceLock::new(), map: OnceLock::new() }
    }

    pub fn as_file(&self) -> Result<Arc<Users>, String> {
        self.file.get_or_init(|| Users::of_file(&self.secret).map(Arc::new)).clone()
    }

    pub fn as_map(&self) -> Result<Arc<Users>, String> {
        self.map.get_or_init(|| Users::of_map(&self.secret).map(Arc::new)).clone()
    }
}

impl Users {
    /// From the key `auth`, with a line `name:hash` for each user.
    pub fn of_file(secret: &Secret) -> Result<Self, String> {
        let file = secret.data.get("auth").ok_or("has no key auth")?;
        let text = base::textfile::decode(&file.0).map_err(|_| "has no text in auth")?;
        let mut users = BTreeMap::new();
        for (index, line) in text.lines().map(str::trim).enumerate() {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let mut fields = line.split(':');
            let (name, hash) = (fields.next().unwrap_or_default(), fields.next());
            let hash = supported(hash.unwrap_or_default(), &format!("line {}", index + 1))?;
            users.entry(name.to_owned()).or_insert(hash);
        }
        Self::new(users)
    }

    /// From a key for each user.
    pub fn of_map(secret: &Secret) -> Result<Self, String> {
        let mut users = BTreeMap::new();
        for (name, hash) in &secret.data {
            let hash = String::from_utf8_lossy(&hash.0);
            users.insert(name.clone(), supported(hash.trim(), "one of its keys")?);
        }
        Self::new(users)
    }

    fn new(users: BTreeMap<String, String>) -> Result<Self, String> {
        if users.is_empty() { Err("has no users".to_owned()) } else { Ok(Self(users)) }
    }
}

fn supported(hash: &str, place: &str) -> Result<String, String> {
    match Hash::parse(hash) {
        Some(_) => Ok(hash.to_owned()),
        None => Err(format!(
            "has no hash of bcrypt (cost 4 to 17), apr1 or {{SHA}} in {place}; make one with \
             `htpasswd -nB NAME`"
        )),
    }
}

enum Hash<'a> {
    Bcrypt(&'a str),
    Md5 { magic: &'static str, salt: &'a str, sum: &'a str },
    Sha1(Vec<u8>),
}

impl<'a> Hash<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        if let Some(sum) = text.strip_prefix("{SHA}") {
            return BASE64
                .decode(sum.as_bytes())
                .ok()
                .filter(|sum| sum.len() == 20)
                .map(Self::Sha1);
        }
        if let Some(magic) = ["$apr1$", "$1$"].into_iter().find(|magic| text.starts_with(magic)) {
            let (salt, sum) = text[magic.len()..].split_once('$')?;
            return (salt.len() <= 8 && sum.len() == 22).then_some(Self::Md5 { magic, salt, sum });
        }
        let cost = text.parse::<bcrypt::HashParts>().ok()?.get_cost();
        BCRYPT_COSTS.contains(&cost).then_some(Self::Bcrypt(text))
    }

    fn is_of(&self, password: &[u8]) -> bool {
        let is_equal = |one: &[u8], two: &[u8]| verify_slices_are_equal(one, two).is_ok();
        match self {
            Self::Bcrypt(hash) => bcrypt::verify(password, hash).unwrap_or(false),
            Self::Md5 { magic, salt, sum } => {
                is_equal(&md5_crypt(magic, salt, password), sum.as_bytes())
            }
            Self::Sha1(sum) => is_equal(digest(&SHA1_FOR_LEGACY_USE_ONLY, password).as_ref(), sum),
        }
    }
}

/// The last field of an MD5-crypt hash. Apache's variant differs from the original only in `magic`.
fn md5_crypt(magic: &str, salt: &str, password: &[u8]) -> Vec<u8> {
    const ALPHABET: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    /// The bytes of the sum in the order in which they are written, in groups with the lowest first.
    const ORDER: [usize; 16] = [12, 6, 0, 13, 7, 1, 14, 8, 2, 15, 9, 3, 5, 10, 4, 11];
    let md5 = |parts: &[&[u8]]| Md5::digest(parts.concat()).to_vec();
    let (salt, length) = (salt.as_bytes(), password.len());
    let mut tail: Vec<u8> =
        md5(&[password, salt, password]).into_iter().cycle().take(length).collect();
    let bits = 0..usize::BITS - length.leading_zeros();
    tail.extend(bits.map(|bit| if (length >> bit) & 1 == 1 { 0 } else { password[0] }));
    let mut sum = md5(&[password, magic.as_bytes(), salt, &tail]);
    for round in 0..1000_u32 {
        let is_even = round.is_multiple_of(2);
        let (first, last) = if is_even { (&sum[..], password) } else { (password, &sum[..]) };
        let second = if round.is_multiple_of(3) { &salt[..0] } else { salt };
        let third = if round.is_multiple_of(7) { &password[..0] } else { password };
        sum = md5(&[first, second, third, last]);
    }
    let mut text = vec![];
    for group in ORDER.chunks(3) {
        let number =
            group.iter().rev().fold(0_usize, |high, at| (high << 8) | usize::from(sum[*at]));
        text.extend((0..=group.len()).map(|digit| ALPHABET[(number >> (6 * digit)) & 63]));
    }
    text
}

/// Checks passwords off the asynchronous threads, and remembers the right ones: a browser sends its
/// password with every request, and bcrypt is slow on purpose.
pub struct Checker {
    turns: Arc<Semaphore>,
    /// Digests of a hash with its password, so a changed Secret counts at once.
    right: Mutex<HashSet<Vec<u8>>>,
}

impl Default for Checker {
    fn default() -> Self {
        Self { turns: Arc::new(Semaphore::new(MAX_CHECKS)), right: Mutex::default() }
    }
}

impl Checker {
    pub async fn accepts(&self, users: &Users, headers: &HeaderMap) -> bool {
        let Some((hash, password)) = claim(users, headers) else { return false };
        let id = Sha256::digest([hash.as_bytes(), &[0], &password].concat()).to_vec();
        if self.remembered().contains(&id) {
            return true;
        }
        let turn = self.turns.clone().acquire_owned().await.expect("nobody closes the semaphore");
        // The thread owns the turn, because it goes on when the client leaves.
        let check = base::task::spawn_blocking(move || {
            let _turn = turn;
            Hash::parse(&hash).is_some_and(|hash| hash.is_of(&password))
        });
        let is_right = check.await.unwrap_or(false);
        let mut right = self.remembered();
        if right.len() >= MAX_REMEMBERED {
            right.clear();
        }
        right.extend(is_right.then_some(id));
        is_right
    }

    fn remembered(&self) -> MutexGuard<'_, HashSet<Vec<u8>>> {
        self.right.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The hash of the user that a request names, and the password that it gives.
fn claim(users: &Users, headers: &HeaderMap) -> Option<(String, Vec<u8>)> {
    let header = headers.get(AUTHORIZATION).filter(|value| value.len() <= MAX_CREDENTIALS)?;
    let (scheme, encoded) = header.to_str().ok()?.split_once(' ')?;
    let pair = BASE64.decode(encoded.trim().as_bytes()).ok()?;
    let colon = pair.iter().position(|byte| *byte == b':')?;
    let hash = users.0.get(std::str::from_utf8(&pair[..colon]).ok()?)?;
    scheme.eq_ignore_ascii_case("basic").then(|| (hash.clone(), pair[colon + 1..].to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ingress::routes_test::secret;

    #[tokio::test]
    async fn each_kind_of_hash_accepts_only_its_password() {
        let checker = Checker::default();
        // Made by openssl and the C library.
        for (hash, password) in [
            ("$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/", "secret"),
            ("$1$xy$mAtJolt6IbJlLV26u3m4R0", "a password of more than sixteen bytes"),
            ("$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW", "secret"),
            ("{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=", "secret"),
        ] {
            let file = Users::of_file(&secret("auth", &format!("# a\r\n\r\nann:{hash}:b\r\n")));
            for users in [file, Users::of_map(&secret("ann", &format!("{hash}\n")))] {
                let users = users.unwrap();
                for (pair, is_right) in [
                    (format!("ann:{password}"), true),
                    (format!("ann:{password}x"), false),
                    (format!("bob:{password}"), false),
                    (format!("ann:{hash}"), false),
                    ("ann:".to_owned(), false),
                ] {
                    let value = format!("basic {}", BASE64.encode(pair.as_bytes()));
                    let mut headers = HeaderMap::new();
                    headers.insert(AUTHORIZATION, value.parse().unwrap());
                    assert_eq!(checker.accepts(&users, &headers).await, is_right, "{hash} {pair}");
                }
            }
        }
    }

    #[test]
    fn a_file_with_a_bad_line_is_refused_and_not_quoted() {
        let costly = format!("ann:$2y$31${}", "a".repeat(53));
        for text in ["", "hidden", "ann:", "ann:hidden", "ann:{SHA}", "ann:$apr1$a$", &costly] {
            let error = Users::of_file(&secret("auth", text)).err().expect(text);
            assert!(!error.contains("hidden"), "{error}");
        }
    }
}
