//! Encryption of forms, under a key that never leaves the process.
//!
//! The tag is a form's checksum. Since all forms are sealed, no clear text of a Secret rests here, and the scratch
//! file needs no erasure when a resource becomes encrypted.

use aws_lc_rs::aead::{AES_256_GCM, Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};

pub(super) const TAG_BYTES: usize = 16;

/// The position of a form. No two forms of a store have the same, so it serves as the nonce.
#[derive(Clone, Copy)]
pub(super) struct Address {
    pub segment: u64,
    pub offset: u32,
}

impl Address {
    fn nonce(self) -> Nonce {
        let mut nonce = [0; 12];
        nonce[..8].copy_from_slice(&self.segment.to_le_bytes());
        nonce[8..].copy_from_slice(&self.offset.to_le_bytes());
        Nonce::assume_unique_for_key(nonce)
    }
}

pub(super) struct SealingKey(LessSafeKey);

impl SealingKey {
    pub fn generate() -> Self {
        let algorithm = if has_aes_instructions() { &AES_256_GCM } else { &CHACHA20_POLY1305 };
        let key = UnboundKey::new(algorithm, &rand::random::<[u8; 32]>());
        Self(LessSafeKey::new(key.expect("the key has 256 bits")))
    }

    /// Appends the cipher text and the tag.
    pub fn seal_into(&self, out: &mut Vec<u8>, address: Address, form: &[u8]) {
        let start = out.len();
        out.extend_from_slice(form);
        let tag =
            self.0.seal_in_place_separate_tag(address.nonce(), Aad::empty(), &mut out[start..]);
        out.extend_from_slice(tag.expect("a form is far below the cipher's limit").as_ref());
    }

    /// Decrypts in place. Returns false unless these are the bytes that were sealed for `address`.
    pub fn open(&self, address: Address, sealed: &mut [u8]) -> bool {
        self.0.open_in_place(address.nonce(), Aad::empty(), sealed).is_ok()
    }
}

/// Without them, as on a Raspberry Pi 4, AES would cost more than most conversions.
fn has_aes_instructions() -> bool {
    #[cfg(target_arch = "x86_64")]
    let has_them = std::arch::is_x86_feature_detected!("aes");
    #[cfg(target_arch = "aarch64")]
    let has_them = std::arch::is_aarch64_feature_detected!("aes");
    #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
    let has_them = false;
    has_them
}
