//! A difference as it is stored in the place of a former value: a mark, the hash of that value, and a delta.
//!
//! Servers of earlier releases pack, encrypt and purge it as any value, and cannot take it for an object.

use aws_lc_rs::digest::{SHA256, digest};

use super::{delta, layers, stable};

/// The marks of a delta between texts, and between their [`layers`]. They begin like an object, by which the provider
/// `aescbc` recognizes the right key, and go on as no JSON can.
const PLAIN: &[u8] = b"{\"\0d1";
const PEELED: &[u8] = b"{\"\0d2";
const HASH_BYTES: usize = 16;
/// Strings are decoded if the plain delta has more than this share of the value.
const PEELING_SHARE: usize = 8;

pub fn is_difference(value: &[u8]) -> bool {
    value.starts_with(PLAIN) || value.starts_with(PEELED)
}

/// The difference that gives `former` from `new`, if it saves at least a quarter.
pub fn between(new: &[u8], former: &[u8]) -> Option<Vec<u8>> {
    let base = stable::parts(new)?.concat().into_bytes();
    let plain = delta::encode(&base, former);
    let is_large = plain.len() > former.len() / PEELING_SHARE;
    let peeled = if is_large { peeled_delta(&base, former, plain.len() / 2) } else { None };
    let mark = if peeled.is_some() { PEELED } else { PLAIN };
    let delta = peeled.unwrap_or(plain);
    (delta.len() < former.len() / 4 * 3).then(|| [mark, &hash(former)[..], &delta[..]].concat())
}

fn peeled_delta(base: &[u8], former: &[u8], max_bytes: usize) -> Option<Vec<u8>> {
    let base = layers::peel(base)?;
    let delta = delta::encode(&base, &layers::peel(former)?);
    // An unusual gzip file does not come back bit for bit.
    (delta.len() < max_bytes && layers::wrap(&delta::decode(&base, &delta)?)? == former)
        .then_some(delta)
}

/// The former value. `None` if `later` lacks something that the new value had, or the difference is damaged.
pub fn apply(later: &[u8], difference: &[u8]) -> Option<Vec<u8>> {
    let base = stable::parts(later)?.concat().into_bytes();
    let (mark, rest) = difference.split_at_checked(PLAIN.len())?;
    let (expected, delta) = rest.split_at_checked(HASH_BYTES)?;
    let former = match mark {
        PLAIN => delta::decode(&base, delta)?,
        PEELED => layers::wrap(&delta::decode(&layers::peel(&base)?, delta)?)?,
        _ => return None,
    };
    (hash(&former) == expected).then_some(former)
}

fn hash(value: &[u8]) -> Vec<u8> {
    digest(&SHA256, value).as_ref()[..HASH_BYTES].to_vec()
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use data_encoding::BASE64;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    fn text(words: usize) -> String {
        let mut dice = StdRng::seed_from_u64(0);
        let words: Vec<String> = (0..words).map(|_| dice.random::<u32>().to_string()).collect();
        words.join(" key: ")
    }

    fn object(state: &str, value: &str) -> Vec<u8> {
        let metadata = serde_json::json!({"annotations": {"state": state}});
        let object =
            serde_json::json!({"metadata": metadata, "data": {"a": value}, "status": state});
        object.to_string().into_bytes()
    }

    fn release(text: &str, level: u32) -> String {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::new(level));
        encoder.write_all(text.as_bytes()).unwrap();
        BASE64.encode(BASE64.encode(&encoder.finish().unwrap()).as_bytes())
    }

    #[test]
    fn a_small_change_has_a_small_difference_that_survives_a_new_status() {
        let old = format!("deployed {}", text(10_000));
        let new = old.replace("deployed", "superseded");
        for (name, old, new) in [
            ("metadata", old.clone(), old.clone()),
            ("text", old.clone(), new.clone()),
            ("base64", BASE64.encode(old.as_bytes()), BASE64.encode(new.as_bytes())),
            ("stored blocks", release(&old, 0), release(&new, 0)),
            ("fast gzip", release(&old, 1), release(&new, 1)),
            ("best gzip", release(&old, 9), release(&new, 9)),
        ] {
            let former = object("first", &old);
            let difference = between(&object("second", &new), &former).expect(name);
            assert!(difference.len() < former.len() / 10, "{name}: {}", difference.len());
            assert!(apply(&object("third", &new), &difference) == Some(former), "{name}");
        }
    }

    #[test]
    fn damage_to_a_base_or_a_difference_never_gives_a_wrong_value() {
        let mut dice = StdRng::seed_from_u64(1);
        let former = object("first", &release(&text(500), 9));
        let new = object("second", &release(&format!("a new line {}", text(500)), 9));
        let intact = [between(&new, &former).unwrap(), new];
        for round in 0..400 {
            let mut both = intact.clone();
            let damaged = &mut both[round % 2];
            let at = dice.random_range(0..damaged.len());
            damaged[at] = dice.random();
            assert!(apply(&both[1], &both[0]).is_none_or(|value| value == former), "{round}");
        }
    }
}
