//! The ways in which a stream arrives.

/// Takes an input's first byte as the seed of the sizes of reads. Zero stands for one read.
pub fn split(input: &[u8]) -> Option<(Reads, &[u8])> {
    input.split_first().map(|(seed, stream)| (Reads(*seed), stream))
}

#[derive(Clone, Copy)]
pub struct Reads(u8);

impl Reads {
    pub const ONE: Self = Self(0);

    /// Cuts a stream into pieces, none of which is longer than the seed.
    pub fn cut(self, mut stream: &[u8]) -> Vec<&[u8]> {
        let mut state = u32::from(self.0);
        let mut pieces = Vec::new();
        while !stream.is_empty() {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            let shorter = (state >> 16).checked_rem(self.0.into());
            let length = shorter.map_or(usize::MAX, |length| length as usize + 1);
            let (piece, rest) = stream.split_at(length.min(stream.len()));
            pieces.push(piece);
            stream = rest;
        }
        pieces
    }
}
