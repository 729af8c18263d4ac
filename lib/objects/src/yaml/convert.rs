//! Converter that takes JSON text in parts and returns YAML text.

use serde::de::IgnoredAny;

use super::token::{Token, next_token};
use super::writer::Writer;

/// The text to convert is not JSON, or ends within a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the text to convert to YAML is not JSON")]
pub struct MalformedJson;

/// Converts one JSON value.
#[derive(Debug, Default)]
pub struct Converter {
    /// The incomplete token at the end of the last part.
    rest: Vec<u8>,
    writer: Writer,
}

impl Converter {
    /// Converts the next part of the text.
    pub fn feed(&mut self, part: &[u8]) -> Result<Vec<u8>, MalformedJson> {
        self.rest.extend_from_slice(part);
        self.convert(false)
    }

    /// Ends the text. Fails if it ends within a value.
    pub fn finish(mut self) -> Result<Vec<u8>, MalformedJson> {
        let yaml = self.convert(true)?;
        if self.rest.is_empty() && self.writer.is_complete() {
            Ok(yaml)
        } else {
            Err(MalformedJson)
        }
    }

    fn convert(&mut self, ends: bool) -> Result<Vec<u8>, MalformedJson> {
        let text = std::mem::take(&mut self.rest);
        let mut position = 0;
        while let Some((token, length)) = next_token(&text[position..], ends)? {
            position += length;
            match token {
                Token::Open { list } => self.writer.open(list)?,
                Token::Close => self.writer.close()?,
                Token::Text(json) => {
                    let text: String = serde_json::from_slice(json).map_err(|_| MalformedJson)?;
                    self.writer.text(&text)?;
                }
                Token::Bare(json) => {
                    serde_json::from_slice::<IgnoredAny>(json).map_err(|_| MalformedJson)?;
                    self.writer.bare(json)?;
                }
            }
        }
        self.rest = text[position..].trim_ascii_start().to_vec();
        Ok(self.writer.take())
    }
}

/// Converts a whole JSON text.
pub fn from_json(json: &[u8]) -> Result<Vec<u8>, MalformedJson> {
    let mut converter = Converter::default();
    let mut yaml = converter.feed(json)?;
    yaml.extend(converter.finish()?);
    Ok(yaml)
}
