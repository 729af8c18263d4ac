//! FNV hashes of 32 bits, in the alphabet of generated names.

use serde_json::Value;

const OFFSET: u32 = 0x811c_9dc5;
const PRIME: u32 = 0x0100_0193;

/// No vowels, no look-alikes.
const ALPHABET: &[u8; 27] = b"bcdfghjklmnpqrstvwxz2456789";

/// Hash of a Pod template: FNV-1a of its dump. `collisions` counts the names that were taken.
pub fn of_template(template: &Value, collisions: Option<i32>) -> String {
    let count = collisions.into_iter().flat_map(|count| i64::from(count).to_le_bytes());
    let bytes = super::dump::template(template).into_bytes().into_iter().chain(count);
    encode(bytes.fold(OFFSET, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(PRIME)))
}

/// Hash of a StatefulSet's revision: FNV-1 of its data as Go writes JSON.
pub fn of_revision(data: &Value, collisions: i32) -> String {
    let mut text = format!("{data}{collisions}");
    for escaped in ['<', '>', '&', '\u{2028}', '\u{2029}'] {
        text = text.replace(escaped, &format!("\\u{:04x}", u32::from(escaped)));
    }
    encode(text.bytes().fold(OFFSET, |hash, byte| hash.wrapping_mul(PRIME) ^ u32::from(byte)))
}

fn encode(hash: u32) -> String {
    let letter = |digit: u8| char::from(ALPHABET[usize::from(digit) % ALPHABET.len()]);
    hash.to_string().bytes().map(letter).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn templates_hash_as_upstream() {
        for line in include_str!("samples.txt").lines().skip(1) {
            let (hashes, template) = line.split_at(line.find(" {").unwrap());
            let template = serde_json::from_str(template).unwrap();
            assert_eq!(
                [None, Some(1)].map(|count| of_template(&template, count)).join(" "),
                hashes
            );
        }
    }
}
