//! The derive macro of the crate `settings`, whose module `declaration` describes the attributes.
//!
//! clap's own derive has no room for a setting's scope or page of help, and generates two builders and two readers
//! for each struct. This one generates a constant table and one reader.

mod attributes;
mod field;

use proc_macro2::TokenStream;
use quote::quote;
use syn::{ItemStruct, Meta};

use self::attributes::Attributes;

/// Implements `Declared` and `clap::Args` for a struct of settings.
#[proc_macro_derive(Declared, attributes(arg, command, group, setting))]
pub fn derive(input: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let item = syn::parse_macro_input!(input as ItemStruct);
    expand(&item).unwrap_or_else(syn::Error::into_compile_error).into()
}

fn expand(item: &ItemStruct) -> syn::Result<TokenStream> {
    let name = &item.ident;
    let id = name.to_string();
    let mut command = Attributes::parse(&item.attrs, "command")?;
    let heading =
        command.take("next_help_heading").map_or(quote!(None), |text| quote!(Some(#text)));
    let command_calls = command.iter().map(method_call);
    let group = Attributes::parse(&item.attrs, "group")?;
    let group_calls = group.iter().map(method_call);
    let defaults = Attributes::parse(&item.attrs, "setting")?;
    let fields = item.fields.iter().map(|field| field::expand(field, &defaults));
    let fields = fields.collect::<syn::Result<Vec<_>>>()?;
    let members = fields.iter().filter_map(|field| field.member.as_ref());
    let readers = fields.iter().map(|field| &field.reader);
    let field_names = item.fields.iter().map(|field| &field.ident);
    Ok(quote! {
        const _: () = {
            use crate::declaration;

            static GROUP: declaration::Group = declaration::Group {
                id: #id,
                heading: #heading,
                members: &[#(#members),*],
                finish_group: |group| group #(#group_calls)*,
                finish_command: |command| command #(#command_calls)*,
            };

            impl declaration::Declared for #name {
                const GROUP: &'static declaration::Group = &GROUP;
            }

            impl clap::Args for #name {
                fn group_id() -> Option<clap::Id> {
                    Some(#id.into())
                }

                fn augment_args(command: clap::Command) -> clap::Command {
                    GROUP.augment(command)
                }

                fn augment_args_for_update(command: clap::Command) -> clap::Command {
                    GROUP.augment(command)
                }
            }

            impl clap::FromArgMatches for #name {
                fn from_arg_matches(matches: &clap::ArgMatches) -> Result<Self, clap::Error> {
                    Ok(Self { #(#field_names: #readers),* })
                }

                // An inline function is compiled only where it is called.
                #[inline]
                fn update_from_arg_matches(&mut self, matches: &clap::ArgMatches) -> Result<(), clap::Error> {
                    Self::from_arg_matches(matches).map(|new| *self = new)
                }
            }
        };
    })
}

/// Turns `name = value` and `name(arguments)` into the call of a builder's method, as clap's derive does.
fn method_call(attribute: &Meta) -> TokenStream {
    let method = attribute.path();
    let arguments = attributes::value(attribute);
    quote!(.#method(#arguments))
}
