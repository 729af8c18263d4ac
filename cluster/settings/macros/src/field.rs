//! The code for one field of a struct of settings.

use proc_macro2::TokenStream;
use quote::{ToTokens, format_ident, quote};
use syn::{Error, Field, GenericArgument, Lit, LitStr, Meta, PathArguments, Type};

use crate::attributes::{self, Attributes};

pub struct Expansion {
    /// The row in the struct's table. A skipped field has none.
    pub member: Option<TokenStream>,
    /// The expression that reads the field from `matches`.
    pub reader: TokenStream,
}

/// `defaults` is the `#[setting]` of the struct.
pub fn expand(field: &Field, defaults: &Attributes) -> syn::Result<Expansion> {
    let arg = Attributes::parse(&field.attrs, "arg")?;
    if arg.has("skip") {
        return Ok(Expansion { member: None, reader: quote!(Default::default()) });
    }
    if Attributes::parse(&field.attrs, "command")?.has("flatten") {
        let part = inner(&field.ty, "Box").unwrap_or(&field.ty);
        return Ok(Expansion {
            member: Some(
                quote!(declaration::Member::Group(<#part as declaration::Declared>::GROUP)),
            ),
            reader: quote!(clap::FromArgMatches::from_arg_matches(matches)?),
        });
    }
    let setting = Attributes::parse(&field.attrs, "setting")?.with_defaults(defaults);
    expand_setting(field, arg, setting)
}

fn expand_setting(
    field: &Field,
    mut arg: Attributes,
    mut setting: Attributes,
) -> syn::Result<Expansion> {
    let id = field.ident.to_token_stream().to_string();
    let long = arg.take("long").and_then(|name| syn::parse2::<LitStr>(name).ok());
    let name = long.map_or_else(|| id.replace('_', "-"), |name| name.value());
    let value_name = arg.take("value_name").unwrap_or_else(|| id.to_uppercase().to_token_stream());
    let Shape { item, arity, reader } = Shape::new(&field.ty, &id, &arg);
    let parser = arg.take("value_parser");
    let value_type =
        setting.take("value_type").unwrap_or_else(|| value_type(item, parser.as_ref()));
    let parser = parser.unwrap_or_else(|| quote!(clap::value_parser!(#item)));
    let properties = properties(field, setting)?;
    let help = attributes::paragraphs(&field.attrs)?.join("\n\n");
    let options = arg.iter().map(flag_option);
    let member = quote! {
        declaration::Member::Setting(&declaration::Declaration {
            id: #id,
            name: #name,
            help: #help,
            value_name: #value_name,
            value_type: declaration::ValueType::#value_type,
            arity: declaration::Arity::#arity,
            parser: || clap::builder::ValueParser::from(#parser),
            options: &[#(#options),*],
            #properties
        })
    };
    Ok(Expansion { member: Some(member), reader })
}

/// The arity and the reader of a field, which follow from the `Vec` or `Option` around its type.
struct Shape<'a> {
    /// The type of one value.
    item: &'a Type,
    arity: TokenStream,
    reader: TokenStream,
}

impl<'a> Shape<'a> {
    fn new(whole: &'a Type, id: &str, arg: &Attributes) -> Self {
        if let Some(item) = inner(whole, "Vec") {
            return Self {
                item,
                arity: quote!(List),
                reader: quote!(declaration::list(matches, #id)),
            };
        }
        if let Some(item) = inner(whole, "Option") {
            return Self {
                item,
                arity: quote!(Optional),
                reader: quote!(declaration::optional(matches, #id)),
            };
        }
        let arity = if arg.has("default_value") || arg.has("default_value_t") {
            quote!(Optional)
        } else if type_name(whole) == "bool" {
            quote!(Switch)
        } else {
            quote!(Required)
        };
        Self { item: whole, arity, reader: quote!(declaration::required(matches, #id)?) }
    }
}

/// The fields of a `Declaration` that `#[setting]` gives.
fn properties(field: &Field, mut setting: Attributes) -> syn::Result<TokenStream> {
    let mut required = |name: &str| {
        let message = format!("add `#[setting({name} = …)]` to this field or its struct");
        setting.take(name).ok_or_else(|| Error::new_spanned(&field.ident, message))
    };
    let scope = required("scope")?;
    let topic = required("topic")?;
    let pages = setting.take("common").map(|pages| quote!({ use declaration::Page::*; &[#pages] }));
    let pages = pages.unwrap_or(quote!(&[]));
    let value_aliases = setting.take("value_aliases");
    let opposite =
        setting.take("opposite").map_or(quote!(None), |name| quote!(Some(|| crate::key!(#name))));
    let effect = setting.take("effect").unwrap_or(quote!(WhileGiven));
    let is_protection = setting.take("protects").is_some();
    let open_values = setting.take("protects_unless");
    let protection = if is_protection || open_values.is_some() {
        quote!(Some(declaration::Protection { open_values: &[#open_values] }))
    } else {
        quote!(None)
    };
    let is_node_path = setting.take("node_path").unwrap_or(quote!(false));
    let is_for_other_hosts = setting.take("for_other_hosts").unwrap_or(quote!(false));
    let adds_to_file = setting.take("adds_to_file").unwrap_or(quote!(false));
    let agent_name = setting.take("agent_name").map_or(quote!(None), |name| quote!(Some(#name)));
    let file = setting
        .take("file")
        .map_or(quote!(None), |form| quote!(Some(declaration::FileField::#form)));
    let address = setting
        .take("address")
        .map_or(quote!(None), |kind| quote!(Some(declaration::Address::#kind)));
    let is_ignored_in_tests = setting.take("ignored_in_tests").unwrap_or(quote!(false));
    let has_no_export_flag = setting.take("no_export_flag").unwrap_or(quote!(false));
    if let Some(unknown) = setting.iter().next() {
        return Err(Error::new_spanned(unknown, "a setting has no such property"));
    }
    Ok(quote! {
        scope: declaration::Scope::#scope,
        topic: declaration::Topic::#topic,
        common: #pages,
        value_aliases: &[#value_aliases],
        opposite: #opposite,
        effect: declaration::Effect::#effect,
        protection: #protection,
        is_node_path: #is_node_path,
        is_for_other_hosts: #is_for_other_hosts,
        adds_to_file: #adds_to_file,
        agent_name: #agent_name,
        file: #file,
        address: #address,
        is_ignored_in_tests: #is_ignored_in_tests,
        has_no_export_flag: #has_no_export_flag,
    })
}

/// Turns `visible_alias = "a"` into `FlagOption::VisibleAlias("a")`.
fn flag_option(item: &Meta) -> TokenStream {
    let name = item.path().to_token_stream().to_string();
    let value = attributes::value(item);
    if name == "default_value_t" {
        return typed_default(value);
    }
    let capitalize = |word: &str| word[..1].to_uppercase() + &word[1..];
    let variant = format_ident!("{}", name.split('_').map(capitalize).collect::<String>());
    let borrow = name.ends_with("_all").then(|| quote!(&));
    quote!(declaration::FlagOption::#variant(#borrow #value))
}

fn typed_default(value: TokenStream) -> TokenStream {
    if syn::parse2::<Lit>(value.clone()).is_ok() {
        return quote!(declaration::FlagOption::DefaultValue(concat!(#value)));
    }
    quote! {
        declaration::FlagOption::ComputedDefault(|| {
            static TEXT: std::sync::OnceLock<String> = std::sync::OnceLock::new();
            TEXT.get_or_init(|| (#value).to_string()).as_str()
        })
    }
}

/// An integer that a function parses may have a unit, unlike one that clap parses.
fn value_type(item: &Type, parser: Option<&TokenStream>) -> TokenStream {
    let name = type_name(item).trim_start_matches("NonZero").to_lowercase();
    let is_integer =
        matches!(name.strip_prefix(['i', 'u']), Some("8" | "16" | "32" | "64" | "size"));
    let has_function =
        parser.is_some_and(|parser| syn::parse2::<syn::Path>(parser.clone()).is_ok());
    match name.as_str() {
        "bool" => quote!(Boolean),
        "duration" => quote!(IntegerOrText),
        _ if is_integer && has_function => quote!(IntegerOrText),
        _ if is_integer => quote!(Integer),
        _ => quote!(Text),
    }
}

/// The last segment of a type's path. It is empty for a tuple or a reference.
fn type_name(whole: &Type) -> String {
    let Type::Path(path) = whole else { return String::new() };
    path.path.segments.last().map(|last| last.ident.to_string()).unwrap_or_default()
}

/// The `T` of `wrapper<T>`.
fn inner<'a>(whole: &'a Type, wrapper: &str) -> Option<&'a Type> {
    let Type::Path(path) = whole else { return None };
    let last = path.path.segments.last().filter(|last| last.ident == wrapper)?;
    let PathArguments::AngleBracketed(arguments) = &last.arguments else { return None };
    let GenericArgument::Type(item) = arguments.args.first()? else { return None };
    Some(item)
}
