//! A JSON text as its difference from a similar one, the model. Pure.
//!
//! Texts are compared field by field, from comma to comma. That only decides how small a difference is: any
//! text comes back as it was.

use std::sync::Arc;

/// Longer texts are kept whole and are no model, which bounds the searches and keeps offsets in 16 bits.
pub const MAX_BYTES: usize = 16 << 10;

pub struct Delta {
    model: Arc<str>,
    steps: Box<[Step]>,
    /// The bytes that the model lacks. Those that no step takes come last.
    own: Box<[u8]>,
}

/// Some bytes of the model, and then the next own ones.
#[derive(Clone, Copy)]
struct Step {
    start: u16,
    copied: u16,
    own: u16,
}

impl Delta {
    pub fn new(model: Arc<str>, text: &str) -> Self {
        if text.len().max(model.len()) > MAX_BYTES {
            return Self { model, steps: Box::default(), own: text.as_bytes().into() };
        }
        let (mut steps, mut own, mut next) = (Vec::<Step>::new(), Vec::new(), 0);
        for field in text.split_inclusive(',') {
            let start = place_of(field, &model, next).unwrap_or(next);
            let theirs = &model[start..];
            let copied = field.bytes().zip(theirs.bytes()).take_while(|(a, b)| a == b).count();
            next = theirs.find(',').map_or(model.len(), |comma| start + comma + 1);
            own.extend_from_slice(&field.as_bytes()[copied..]);
            let step = Step {
                start: start as u16,
                copied: copied as u16,
                own: (field.len() - copied) as u16,
            };
            match steps.last_mut() {
                Some(last) if last.own == 0 && last.start + last.copied == step.start => {
                    (last.copied, last.own) = (last.copied + step.copied, step.own);
                }
                Some(_) | None => steps.push(step),
            }
        }
        // Copies, because a buffer that shrinks in place may keep its size.
        Self { model, steps: steps[..].into(), own: own[..].into() }
    }

    pub fn text(&self) -> String {
        let copied: usize = self.steps.iter().map(|step| usize::from(step.copied)).sum();
        let (mut text, mut own) = (Vec::with_capacity(copied + self.own.len()), &self.own[..]);
        for step in &self.steps {
            let (taken, rest) = own.split_at(usize::from(step.own));
            let theirs = &self.model.as_bytes()[usize::from(step.start)..];
            text.extend_from_slice(&theirs[..usize::from(step.copied)]);
            text.extend_from_slice(taken);
            own = rest;
        }
        text.extend_from_slice(own);
        String::from_utf8(text).expect("these are the bytes of a string")
    }
}

/// The model's field with the same key: most often the one at `next`.
fn place_of(field: &str, model: &str, next: usize) -> Option<usize> {
    let key = field.split_inclusive(':').next()?;
    if model[next..].starts_with(key) {
        return Some(next);
    }
    model.find(field).or_else(|| model.find(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MODEL: &str =
        r#"{"name":"web-abcde","image":"registry.example/web:1","policy":"Always","note":"é"}"#;

    #[test]
    fn every_text_comes_back() {
        let long = "x,".repeat(MAX_BYTES);
        let longest = &long[..MAX_BYTES];
        let texts =
            ["", ",", ":,,:", "é,è", r#"{"note":"è","note":"é","name":1}"#, MODEL, longest, &long];
        for model in texts {
            for text in texts {
                assert_eq!(Delta::new(model.into(), text).text(), text);
            }
        }
    }

    #[test]
    fn only_the_differences_are_kept() {
        for (text, own) in [
            (MODEL.to_owned(), ""),
            (MODEL.replace("abcde", "xyz"), r#"xyz","#),
            (MODEL.replace(r#""image":"registry.example/web:1","#, ""), ""),
            (MODEL.replace(r#""policy""#, r#""new":1,"policy""#), r#"new":1,"#),
        ] {
            assert_eq!(&*Delta::new(MODEL.into(), &text).own, own.as_bytes(), "{text}");
        }
    }
}
