//! Names from `metadata.generateName`.

use crate::clock::Sources;

/// Upstream's alphabet: no vowels and no similar characters, so that no words appear.
const ALPHABET: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";

const SUFFIX_LENGTH: usize = 5;

/// Base and suffix together fit into a label of 63 characters.
const BASE_LENGTH: usize = 63 - SUFFIX_LENGTH;

/// Maximum number of names tried by a create, as upstream.
pub const ATTEMPTS: usize = 8;

pub fn generate(base: &str, sources: &dyn Sources) -> String {
    let mut end = base.len().min(BASE_LENGTH);
    while !base.is_char_boundary(end) {
        end -= 1;
    }
    let mut name = base[..end].to_owned();
    for _ in 0..SUFFIX_LENGTH {
        name.push(ALPHABET[sources.below(ALPHABET.len() as u64) as usize] as char);
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::SystemSources;

    #[test]
    fn names_keep_the_base_and_fit_a_label() {
        let short = generate("web-", &SystemSources::default());
        assert!(short.starts_with("web-") && short.len() == 9);
        assert!(short[4..].bytes().all(|byte| ALPHABET.contains(&byte)));
        assert_eq!(generate(&"a".repeat(80), &SystemSources::default()).len(), 63);
        assert_eq!(generate(&"é".repeat(40), &SystemSources::default()).len(), 63);
    }
}
