//! Expansion of a view: each field is looked up in the table, and gets its type and its serde attributes.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::ext::IdentExt;
use syn::parse::Parser;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned;
use syn::{Error, Expr, ExprLit, ItemStruct, Lit, Result, Token, Type, parse_quote};

use crate::decoder;
use crate::stated::Stated;
use crate::table::{self, Definition};
use crate::types::{self, Fit};

struct View {
    definitions: Vec<Definition>,
    omit_empty: bool,
    /// False if the view needs serde's derive.
    shares_decoder: bool,
}

pub fn view(arguments: TokenStream, item: TokenStream) -> Result<TokenStream> {
    let mut item: ItemStruct = syn::parse2(item)?;
    let view = View::read(arguments, &item)?;
    let checks: Vec<_> =
        item.fields.iter_mut().map(|field| view.complete(field)).collect::<Result<_>>()?;
    let decoder = view.shares_decoder.then(|| decoder::replace_derive(&mut item)).transpose()?;
    // A constant cannot name the parameters of a generic view.
    let checks = if item.generics.params.is_empty() { &checks[..] } else { &[] };
    let names = view.definitions.iter().map(|definition| definition.name);
    let (name, (parameters, arguments, bounds)) = (&item.ident, item.generics.split_for_impl());
    Ok(quote! {
        #item
        impl #parameters #name #arguments #bounds {
            #[doc(hidden)]
            #[allow(dead_code)]
            pub const DEFINITIONS: &'static [&'static str] = &[#(#names),*];
        }
        const _: () = {
            #[allow(unused_imports)]
            use ::objects::view::NotAView as _;
            #(#checks)*
            #decoder
        };
    })
}

impl View {
    fn read(arguments: TokenStream, item: &ItemStruct) -> Result<Self> {
        let mut view = Self {
            definitions: Vec::new(),
            omit_empty: false,
            shares_decoder: decoder::supports(item),
        };
        for argument in Punctuated::<Expr, Token![,]>::parse_terminated.parse2(arguments)? {
            match &argument {
                Expr::Lit(ExprLit { lit: Lit::Str(name), .. }) => {
                    let found = table::definition(&name.value());
                    view.definitions.push(found.map_err(|why| Error::new(name.span(), why))?);
                }
                Expr::Path(word) if word.path.is_ident("omit_empty") => view.omit_empty = true,
                _ => {
                    return Err(Error::new(argument.span(), "expected a definition or omit_empty"));
                }
            }
        }
        Ok(view)
    }

    /// Completes `field`, and returns what the compiler has to check about it.
    fn complete(&self, field: &mut syn::Field) -> Result<TokenStream> {
        let stated = Stated::read(field)?;
        if stated.has("skip") || stated.has("flatten") {
            return Ok(TokenStream::new());
        }
        let rows = self.rows(field, stated.name().as_deref())?;
        let row = rows[0];
        if let Type::Infer(_) = field.ty {
            let advice = || Error::new(field.ty.span(), format!("name a type for {}", row.kind));
            field.ty = types::usual(row).ok_or_else(advice)?;
        }
        let is_custom = stated.has("deserialize_with") || stated.has("with");
        let check = if is_custom { TokenStream::new() } else { check(&field.ty, &rows)? };

        let (name, (head, _)) = (row.name, types::head(&field.ty));
        let mut add = |attribute: TokenStream| field.attrs.push(parse_quote!(#[serde(#attribute)]));
        if stated.name().is_none() {
            add(quote!(rename = #name));
        }
        if !stated.has("default") {
            add(quote!(default));
        }
        if !self.shares_decoder && !is_custom && head != "Option" {
            let reader = if head == "Vec" { "compact" } else { "nullable" };
            let reader = format!("::objects::view::{reader}");
            add(quote!(deserialize_with = #reader));
        }
        if self.omit_empty
            && !stated.has("skip_serializing_if")
            && let Some(is_empty) = emptiness(&head)
        {
            add(quote!(skip_serializing_if = #is_empty));
        }
        Ok(check)
    }

    /// The field's row in each definition that has it. Names match but for case and underscores.
    fn rows(&self, field: &syn::Field, stated: Option<&str>) -> Result<Vec<&table::Field>> {
        let ident =
            field.ident.as_ref().ok_or_else(|| Error::new(field.span(), "name the field"))?;
        let bare = ident.unraw().to_string().replace('_', "");
        let is_meant = |row: &&table::Field| match stated {
            Some(name) => row.name == name,
            None => row.name.eq_ignore_ascii_case(&bare),
        };
        let rows: Vec<_> =
            self.definitions.iter().flat_map(|it| &it.fields).filter(is_meant).collect();
        if rows.is_empty() {
            let names: Vec<_> = self.definitions.iter().map(|definition| definition.name).collect();
            let name = stated.map_or(ident.to_string(), str::to_owned);
            return Err(Error::new(
                ident.span(),
                format!("{} has no field {name}", names.join(" or ")),
            ));
        }
        Ok(rows)
    }
}

fn check(rust: &Type, rows: &[&table::Field]) -> Result<TokenStream> {
    let checks = rows.iter().map(|row| match types::fit(rust, &row.kind) {
        Fit::Yes => Ok(TokenStream::new()),
        Fit::No => Err(Error::new(rust.span(), format!("{} is {}", row.name, row.kind))),
        Fit::Named(named, definition) => {
            let message = format!("{} needs a view of {definition}", row.name);
            Ok(quote_spanned! { rust.span() =>
                assert!(::objects::view::stands_for(<#named>::DEFINITIONS, #definition), #message);
            })
        }
    });
    checks.collect()
}

fn emptiness(head: &str) -> Option<&'static str> {
    match head {
        "Option" => Some("Option::is_none"),
        "Vec" => Some("Vec::is_empty"),
        "BTreeMap" => Some("std::collections::BTreeMap::is_empty"),
        "String" => Some("String::is_empty"),
        "bool" => Some("::objects::view::is_false"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_view_that_differs_from_the_table_is_refused() {
        let rows = [
            (
                "core.v1.PodSpek",
                quote!(priority: _),
                "the schema table has no definition core.v1.PodSpek",
            ),
            (
                "Event",
                quote!(reason: _),
                "Event is ambiguous: api.core.v1.Event, api.events.v1.Event",
            ),
            ("PodSpec", quote!(node: _), "api.core.v1.PodSpec has no field node"),
            (
                "PodSpec",
                quote!(#[serde(rename = "hostIpc")] ipc: _),
                "api.core.v1.PodSpec has no field hostIpc",
            ),
            ("PodSpec", quote!(priority: String), "priority is int32"),
            (
                "PodSpec",
                quote!(active_deadline_seconds: Option<i32>),
                "activeDeadlineSeconds is int64",
            ),
            ("PodSpec", quote!(node_selector: Vec<String>), "nodeSelector is a map of string"),
            ("PodSpec", quote!(affinity: _), "name a type for api.core.v1.Affinity"),
        ];
        for (definition, field, message) in rows {
            let refusal = view(quote!(#definition), quote!(struct View { #field })).unwrap_err();
            assert_eq!(refusal.to_string(), message);
        }
    }
}
