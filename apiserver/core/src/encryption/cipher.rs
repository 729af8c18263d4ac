//! The ciphers. Each writes a random nonce before the cipher text.

use aws_lc_rs::aead::{self, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::cipher::{
    self, DecryptionContext, PaddedBlockDecryptingKey, PaddedBlockEncryptingKey, UnboundCipherKey,
};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use poly1305::Poly1305;
use salsa20::XSalsa20;
use salsa20::cipher::{KeyInit, KeyIvInit, StreamCipher};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cipher {
    AesCbc,
    /// The only one that binds a value to its `place`, the key in the store.
    AesGcm,
    Secretbox,
}

impl Cipher {
    /// `None` for a key of the wrong length.
    pub fn seal(self, key: &[u8], place: &[u8], plain: &[u8]) -> Option<Vec<u8>> {
        let mut text = plain.to_vec();
        match self {
            Self::AesCbc => {
                let key = PaddedBlockEncryptingKey::cbc_pkcs7(cbc(key)?).ok()?;
                let context = key.encrypt(&mut text).ok()?;
                Some([<&[u8]>::try_from(&context).ok()?, &text].concat())
            }
            Self::AesGcm => {
                let nonce: [u8; 12] = rand::random();
                gcm(key)?
                    .seal_in_place_append_tag(Nonce::from(&nonce), Aad::from(place), &mut text)
                    .ok()?;
                Some([&nonce[..], &text].concat())
            }
            Self::Secretbox => {
                let nonce: [u8; 24] = rand::random();
                let (mut stream, mac) = secretbox(key, &nonce)?;
                stream.apply_keystream(&mut text);
                Some([&nonce[..], &mac.compute_unpadded(&text)[..], &text].concat())
            }
        }
    }

    /// `None` for another key or a damaged value.
    pub fn open(self, key: &[u8], place: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        match self {
            Self::AesCbc => {
                let (nonce, text) = sealed.split_first_chunk::<16>()?;
                let key = PaddedBlockDecryptingKey::cbc_pkcs7(cbc(key)?).ok()?;
                let mut text = (!text.is_empty()).then(|| text.to_vec())?;
                let plain = key.decrypt(&mut text, DecryptionContext::Iv128(nonce.into())).ok()?;
                // CBC has no tag, and one wrong key in 256 yields a good padding.
                (plain.starts_with(b"{\"") || plain.starts_with(b"k8s\0")).then(|| plain.to_vec())
            }
            Self::AesGcm => {
                let (nonce, text) = sealed.split_first_chunk::<12>()?;
                let mut text = text.to_vec();
                Some(
                    gcm(key)?
                        .open_in_place(Nonce::from(nonce), Aad::from(place), &mut text)
                        .ok()?
                        .to_vec(),
                )
            }
            Self::Secretbox => {
                let (nonce, rest) = sealed.split_at_checked(24)?;
                let (tag, text) = rest.split_at_checked(16)?;
                let (mut stream, mac) = secretbox(key, nonce)?;
                verify_slices_are_equal(&mac.compute_unpadded(text)[..], tag).ok()?;
                let mut text = text.to_vec();
                stream.apply_keystream(&mut text);
                Some(text)
            }
        }
    }
}

fn cbc(key: &[u8]) -> Option<UnboundCipherKey> {
    let algorithm = match key.len() {
        16 => &cipher::AES_128,
        24 => &cipher::AES_192,
        32 => &cipher::AES_256,
        _ => return None,
    };
    UnboundCipherKey::new(algorithm, key).ok()
}

fn gcm(key: &[u8]) -> Option<LessSafeKey> {
    let algorithms = [&aead::AES_128_GCM, &aead::AES_192_GCM, &aead::AES_256_GCM];
    let algorithm = algorithms.into_iter().find(|algorithm| algorithm.key_len() == key.len())?;
    UnboundKey::new(algorithm, key).ok().map(LessSafeKey::new)
}

/// NaCl's construction: the start of the key stream is the key of the authenticator.
fn secretbox(key: &[u8], nonce: &[u8]) -> Option<(XSalsa20, Poly1305)> {
    let mut stream = XSalsa20::new_from_slices(key, nonce).ok()?;
    let mut mac_key = [0; 32];
    stream.apply_keystream(&mut mac_key);
    Some((stream, Poly1305::new_from_slice(&mac_key).ok()?))
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    /// The samples are sealed by OpenSSL and libsodium.
    #[test]
    fn values_of_other_implementations_open_and_damaged_ones_do_not() {
        let (key, plain) = ([7; 32], br#"{"a":1}"#);
        for (cipher, sample) in [
            (Cipher::AesCbc, "AAECAwQFBgcICQoLDA0OD6bbqI73AWyp2PT6qIN8MbQ="),
            (Cipher::AesGcm, "AAECAwQFBgcICQoLY6OIUic4pHdGLoLWXzk+WUxMIK+jUro="),
            (Cipher::Secretbox, "AAECAwQFBgcICQoLDA0ODxAREhMUFRYX6FmALKacZxyT2r0uuYGUV+E8iG2xRB8="),
        ] {
            let sample = STANDARD.decode(sample).unwrap();
            let seal = || cipher.seal(&key, b"/k", plain).unwrap();
            assert_ne!(seal(), seal());
            for sealed in [&sample, &seal()] {
                assert_eq!(cipher.open(&key, b"/k", sealed).unwrap(), plain, "{cipher:?}");
            }
            assert_eq!(cipher.open(&[8; 32], b"/k", &sample), None);
            assert_eq!(cipher.open(&key, b"/l", &sample).is_none(), cipher == Cipher::AesGcm);
            for length in 0..sample.len() {
                assert_eq!(cipher.open(&key, b"/k", &sample[..length]), None);
            }
        }
    }
}
