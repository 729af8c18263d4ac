//! Fuzz target: the symbols of gzip files in the journal.

#![no_main]

#[path = "../entry.rs"]
mod entry;
#[path = "../../parsers/targets/gzip_symbols.rs"]
mod target;
