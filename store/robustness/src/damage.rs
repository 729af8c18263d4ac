//! Damage to a member's file of values, for the simulation and for chaos.

use std::fs::OpenOptions;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;

use base::file::optional;

use crate::simulation::Random;

/// The file in a data directory.
pub const VALUE_FILE: &str = "sled/values";

const SECTOR: usize = 512;
/// Distance of flipped bits in bytes: less than a padded value, so that each one in the range is hit.
const STRIDE: usize = 300;

#[derive(Clone, Copy, Debug)]
pub enum Damage {
    /// Rot: single bits change.
    Flipped,
    /// A failed write-back: sectors read as zeros.
    Zeroed,
    /// A failed write-back: the file has not grown.
    Cut,
}

impl Damage {
    pub fn of_write_back(random: &mut Random) -> Self {
        if random.happens(0.5) { Self::Zeroed } else { Self::Cut }
    }

    /// Damages the file in the data directory `data` in place: all of it, or a range of sectors.
    /// Returns a description.
    pub fn inflict(self, data: &Path, random: &mut Random) -> io::Result<String> {
        let opened = OpenOptions::new().read(true).write(true).open(data.join(VALUE_FILE));
        let Some(mut file) = optional(opened)? else { return Ok("no file of values".into()) };
        let mut bytes = Vec::new();
        let length = file.read_to_end(&mut bytes)?;
        let (mut start, mut end) = (0, length);
        if length > 0 && random.happens(0.5) {
            start = random.index(length) / SECTOR * SECTOR;
            end = (start + 1 + random.index(length - start)).next_multiple_of(SECTOR).min(length);
        }
        match self {
            Self::Flipped => {
                let offsets = (start + random.index(STRIDE)..end).step_by(STRIDE);
                // Holes stay holes.
                for at in offsets.filter(|at| bytes[*at] != 0) {
                    file.write_all_at(&[bytes[at] ^ (1_u8 << random.index(8))], at as u64)?;
                }
                Ok(format!("bits flipped in bytes {start} to {end} of {length} of the values"))
            }
            Self::Zeroed => {
                file.write_all_at(&vec![0; end - start], start as u64)?;
                Ok(format!("zeros in bytes {start} to {end} of {length} of the values"))
            }
            Self::Cut => {
                file.set_len(start as u64)?;
                Ok(format!("the values cut from {length} to {start} bytes"))
            }
        }
    }
}
