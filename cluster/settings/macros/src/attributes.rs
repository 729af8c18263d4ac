//! The attributes and doc comments of a struct or a field.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::punctuated::Punctuated;
use syn::{Attribute, LitStr, Meta, Token};

/// The items of all attributes of one name, such as `#[arg(long, value_name = "N")]`.
#[derive(Clone)]
pub struct Attributes(Vec<Meta>);

impl Attributes {
    pub fn parse(all: &[Attribute], name: &str) -> syn::Result<Self> {
        let mut items = Vec::new();
        for attribute in all.iter().filter(|attribute| attribute.path().is_ident(name)) {
            items.extend(
                attribute.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated)?,
            );
        }
        Ok(Self(items))
    }

    /// Puts `defaults` before the items, so that the items override them.
    pub fn with_defaults(self, defaults: &Self) -> Self {
        Self([defaults.0.clone(), self.0].concat())
    }

    pub fn has(&self, name: &str) -> bool {
        self.iter().any(|item| item.path().is_ident(name))
    }

    /// Removes the items of a name, and returns the value of the last.
    pub fn take(&mut self, name: &str) -> Option<TokenStream> {
        let last = self.0.iter().rfind(|item| item.path().is_ident(name)).map(value);
        self.0.retain(|item| !item.path().is_ident(name));
        last
    }

    pub fn iter(&self) -> impl Iterator<Item = &Meta> {
        self.0.iter()
    }
}

/// The tokens after `=` or between the parentheses. A bare name means `true`.
pub fn value(item: &Meta) -> TokenStream {
    match item {
        Meta::Path(_) => quote!(true),
        Meta::List(list) => list.tokens.clone(),
        Meta::NameValue(pair) => pair.value.to_token_stream(),
    }
}

/// The paragraphs of a doc comment, each as one line.
pub fn paragraphs(all: &[Attribute]) -> syn::Result<Vec<String>> {
    let mut lines = Vec::new();
    for attribute in all.iter().filter(|attribute| attribute.path().is_ident("doc")) {
        let line: LitStr = syn::parse2(value(&attribute.meta))?;
        lines.push(line.value().trim().to_owned());
    }
    let paragraphs = lines.split(String::is_empty).filter(|lines| !lines.is_empty());
    Ok(paragraphs.map(|lines| lines.join(" ")).collect())
}
