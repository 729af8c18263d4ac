//! The serde attributes that a field has already.

use syn::punctuated::Punctuated;
use syn::{Expr, ExprLit, Field, Lit, LitStr, Meta, Result, Token};

pub struct Stated {
    words: Vec<Meta>,
}

impl Stated {
    pub fn read(field: &Field) -> Result<Self> {
        let mut words = Vec::new();
        for attribute in field.attrs.iter().filter(|attribute| attribute.path().is_ident("serde")) {
            words.extend(
                attribute.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated)?,
            );
        }
        Ok(Self { words })
    }

    /// The field's name in JSON.
    pub fn name(&self) -> Option<String> {
        self.text("rename").map(LitStr::value)
    }

    /// The value of `name = "…"`.
    pub fn text(&self, name: &str) -> Option<&LitStr> {
        self.words.iter().find_map(|word| match word {
            Meta::NameValue(pair) if pair.path.is_ident(name) => match &pair.value {
                Expr::Lit(ExprLit { lit: Lit::Str(text), .. }) => Some(text),
                _ => None,
            },
            _ => None,
        })
    }

    pub fn has(&self, name: &str) -> bool {
        self.words.iter().any(|word| word.path().is_ident(name))
    }

    /// True if the field has no attribute but these, and none with separate values for reading and writing.
    pub fn has_only(&self, names: &[&str]) -> bool {
        self.words.iter().all(|word| {
            !matches!(word, Meta::List(_)) && names.iter().any(|name| word.path().is_ident(name))
        })
    }
}
