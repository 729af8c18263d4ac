//! Parser of a transaction's operations: `get`, `put` and `del` with their commands' flags.

use std::os::unix::ffi::OsStrExt;

use clap::{Parser, Subcommand};
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::request_op::Request;

use super::words;
use crate::arguments::kv::{Del, Get, Put};
use crate::arguments::parse_words;
use crate::command::request;

#[derive(Parser)]
#[command(no_binary_name = true, disable_help_flag = true, disable_help_subcommand = true)]
struct Line {
    #[command(subcommand)]
    operation: Operation,
}

#[derive(Subcommand)]
enum Operation {
    Get(Get),
    Put(Put),
    Del(Del),
}

pub fn parse(line: &str) -> Result<pb::RequestOp, String> {
    let invalid = |reason: &str| format!("invalid txn request: {line} ({reason})");
    let Line { operation } =
        parse_words::<Line>(words(line)?).map_err(|reason| invalid(&reason))?;
    let text = |error: crate::Usage| error.to_string();
    let request = match operation {
        Operation::Get(get) => Request::RequestRange(request::range(&get).map_err(text)?),
        Operation::Put(put) => {
            let value = match &put.value {
                Some(value) => value.as_bytes().to_vec(),
                None if put.ignore_value => Vec::new(),
                None => return Err(invalid("put needs a value here")),
            };
            Request::RequestPut(request::put(&put, value).map_err(text)?)
        }
        Operation::Del(del) => Request::RequestDeleteRange(request::delete(&del).map_err(text)?),
    };
    Ok(pb::RequestOp { request: Some(request) })
}
