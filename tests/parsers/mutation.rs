//! Random damage to examples.

use rand::RngExt;
use rand::rngs::StdRng;

/// One of the examples with up to three changes.
pub fn of(examples: &[Vec<u8>], random: &mut StdRng) -> Vec<u8> {
    let mut data = examples[random.random_range(0..examples.len())].clone();
    for _ in 0..random.random_range(1..=3_u8) {
        if data.is_empty() {
            break;
        }
        let at = random.random_range(0..data.len());
        let end = data.len().min(at + random.random_range(1..16_usize));
        match random.random_range(0..8_u8) {
            0..=2 => data[at] ^= 1_u8 << random.random_range(0..8_u8),
            3 => data[at] = [0, 0x7f, 0x80, 0xff][random.random_range(0..4_usize)],
            4 => data.truncate(at),
            5 => data = [&data[..at], &data[end..]].concat(),
            6 => data = [&data[..end], &data[at..]].concat(),
            _ => {
                let other = &examples[random.random_range(0..examples.len())];
                data = [&data[..at], &other[random.random_range(0..=other.len())..]].concat();
            }
        }
    }
    data
}
