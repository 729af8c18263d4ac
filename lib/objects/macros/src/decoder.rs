//! A view's `Deserialize`, built on `objects::view::decoder` instead of serde's derive.

use proc_macro2::TokenStream;
use quote::quote;
use syn::punctuated::Punctuated;
use syn::{Attribute, ExprPath, Field, Index, ItemStruct, Path, Result, Token, parse_quote};

use crate::stated::Stated;
use crate::types;

/// The shared decoder records the fields that it has seen in one word.
const MAX_FIELDS: usize = u64::BITS as usize;

/// The attributes of fields that the shared decoder implements, or that concern only serializing.
const SUPPORTED: [&str; 5] =
    ["rename", "deserialize_with", "serialize_with", "skip_serializing", "skip_serializing_if"];

/// True if `item`, as its author wrote it, needs nothing that only serde's derive has.
pub fn supports(item: &ItemStruct) -> bool {
    let is_supported = |field| Stated::read(field).is_ok_and(|stated| stated.has_only(&SUPPORTED));
    item.generics.params.is_empty()
        && item.fields.len() <= MAX_FIELDS
        && !item.attrs.iter().any(is_serde)
        && item.fields.iter().all(is_supported)
}

/// Removes `Deserialize` from the derives of a completed view, and returns its implementation.
pub fn replace_derive(item: &mut ItemStruct) -> Result<TokenStream> {
    let mut derives = Vec::new();
    for attribute in item.attrs.iter().filter(|attribute| is_derive(attribute)) {
        derives.extend(attribute.parse_args_with(Punctuated::<Path, Token![,]>::parse_terminated)?);
    }
    let Some(position) = derives.iter().position(|path| ends_with(path, "Deserialize")) else {
        return Ok(TokenStream::new());
    };
    let implementation = implement(item, &derives.remove(position))?;
    item.attrs.retain(|attribute| !is_derive(attribute));
    item.attrs.insert(0, parse_quote!(#[derive(#(#derives),*)]));
    if !derives.iter().any(|path| ends_with(path, "Serialize")) {
        // The compiler knows `#[serde]` only below one of serde's derives.
        for field in &mut item.fields {
            field.attrs.retain(|attribute| !is_serde(attribute));
        }
    }
    Ok(implementation)
}

/// `deserialize` is the trait's path as the author wrote it, so that its import stays in use.
fn implement(item: &ItemStruct, deserialize: &Path) -> Result<TokenStream> {
    let slots = item.fields.iter().enumerate().map(|(index, field)| Slot::new(index.into(), field));
    let slots: Vec<Slot> = slots.collect::<Result<_>>()?;
    let names = slots.iter().map(|slot| &slot.name);
    let types = slots.iter().map(|slot| &slot.rust_type);
    let arms = slots.iter().map(|slot| &slot.arm);
    let initializers = slots.iter().map(|slot| &slot.initializer);
    let view = &item.ident;
    let view_name = view.to_string();
    Ok(quote! {
        #[derive(Default)]
        struct __Slots(#(#types),*);

        #[automatically_derived]
        impl ::objects::view::decoder::Slots for __Slots {
            const VIEW: &'static str = #view_name;
            const FIELDS: &'static [&'static str] = &[#(#names),*];

            #[inline]
            fn read<'de, __D: ::serde::Deserializer<'de>>(
                &mut self,
                __index: usize,
                __value: __D,
            ) -> ::std::result::Result<(), __D::Error> {
                match __index {
                    #(#arms,)*
                    _ => ::std::unreachable!(),
                }
            }
        }

        #[automatically_derived]
        impl<'de> #deserialize<'de> for #view {
            fn deserialize<__D: ::serde::Deserializer<'de>>(
                __object: __D,
            ) -> ::std::result::Result<Self, __D::Error> {
                let mut __slots = __Slots::default();
                ::objects::view::decoder::fill(__object, &mut __slots)?;
                ::std::result::Result::Ok(Self { #(#initializers),* })
            }
        }
    })
}

/// The generated code for one field.
struct Slot {
    /// The name in JSON.
    name: String,
    rust_type: TokenStream,
    /// The match arm that reads the value.
    arm: TokenStream,
    /// The field in the view's constructor.
    initializer: TokenStream,
}

impl Slot {
    fn new(index: Index, field: &Field) -> Result<Self> {
        let Field { ident, ty, .. } = field;
        let stated = Stated::read(field)?;
        let custom: Option<ExprPath> =
            stated.text("deserialize_with").map(|path| path.parse()).transpose()?;
        let (head, _) = types::head(ty);
        let read = match &custom {
            Some(path) => quote!(#path(__value).map(|__read| self.#index = Some(__read))),
            None if head == "Vec" => {
                quote!(::objects::view::decoder::read_list(__value, &mut self.#index))
            }
            None => quote!(::objects::view::decoder::read(__value, &mut self.#index)),
        };
        let mut slot = Self {
            name: stated.name().expect("a completed field has a name"),
            rust_type: quote!(#ty),
            arm: quote!(#index => #read),
            initializer: quote!(#ident: __slots.#index),
        };
        // An optional field is its own slot.
        if head != "Option" || custom.is_some() {
            slot.rust_type = quote!(Option<#ty>);
            slot.initializer.extend(quote!(.unwrap_or_default()));
        }
        Ok(slot)
    }
}

fn is_serde(attribute: &Attribute) -> bool {
    attribute.path().is_ident("serde")
}

fn is_derive(attribute: &Attribute) -> bool {
    attribute.path().is_ident("derive")
}

fn ends_with(path: &Path, name: &str) -> bool {
    path.segments.last().is_some_and(|segment| segment.ident == name)
}
