//! The attribute `#[view]`, which `objects::view` exports and describes.

mod decoder;
mod expand;
mod stated;
mod table;
mod types;

use proc_macro::TokenStream;

#[proc_macro_attribute]
pub fn view(arguments: TokenStream, item: TokenStream) -> TokenStream {
    expand::view(arguments.into(), item.into())
        .unwrap_or_else(|error| error.into_compile_error())
        .into()
}
