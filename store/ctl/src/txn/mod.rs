//! Parser of the transaction that `txn` reads from standard input.
//!
//! ```text
//! mod("key1") > "0"        compares, one a line
//!
//! put key1 "overwritten"   requests if all are true
//!
//! get key1                 requests otherwise
//!
//! ```
//!
//! Each list ends with an empty line. Input that ends earlier is refused, as by etcdctl: a truncated
//! transaction must not run.

mod compare;
mod operation;
mod words;

use std::io::{self, BufRead};

use store_proto::etcdserverpb as pb;

pub use words::words;

use crate::failure::{Failure, Kind};

/// Names of the three lists, as `--interactive` announces them.
const LISTS: [&str; 3] =
    ["compares:", "success requests (get, put, del):", "failure requests (get, put, del):"];

/// Reads a transaction. Calls `announce` with the name of each list before reading it, and only then
/// `open`, which may wait for the first bytes. Errors name the line.
pub fn read<R: BufRead>(
    open: impl FnOnce() -> io::Result<R>,
    announce: impl Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<pb::TxnRequest> {
    let mut txn = pb::TxnRequest::default();
    announce(LISTS[0])?;
    let mut lines = open()?.lines();
    let mut number = 0;
    for (list, name) in LISTS.iter().enumerate() {
        if list > 0 {
            announce(name)?;
        }
        loop {
            number += 1;
            let Some(line) = lines.next().transpose()? else {
                let wanted = name.trim_end_matches(':');
                return Err(wrong(
                    number,
                    format!("the {wanted} do not end with an empty line: EOF"),
                ));
            };
            let line = line.trim();
            if line.is_empty() {
                break;
            }
            let at = |reason: String| wrong(number, reason);
            match list {
                0 => txn.compare.push(compare::parse(line).map_err(at)?),
                1 => txn.success.push(operation::parse(line).map_err(at)?),
                _ => txn.failure.push(operation::parse(line).map_err(at)?),
            }
        }
    }
    Ok(txn)
}

fn wrong(number: usize, reason: String) -> anyhow::Error {
    Failure::new(Kind::Input, format!("line {number}: {reason}")).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> anyhow::Result<pb::TxnRequest> {
        read(|| Ok(text.as_bytes()), |_| Ok(()))
    }

    #[test]
    fn the_first_prompt_does_not_wait_for_input() {
        let prompts = std::cell::Cell::new(0);
        let open = || {
            assert_eq!(prompts.get(), 1);
            Ok(&b"\n\n\n"[..])
        };
        let announce = |_: &str| {
            prompts.set(prompts.get() + 1);
            Ok(())
        };
        read(open, announce).expect("well formed");
        assert_eq!(prompts.get(), 3);
    }

    #[test]
    fn three_lists_become_a_transaction() {
        let text =
            "mod(\"a\") > \"0\"\nvalue(\"b\") = \"x y\"\n\nput a \"1 2\"\ndel b\n\nget a\n\n";
        let txn = parse(text).expect("well formed");
        assert_eq!((txn.compare.len(), txn.success.len(), txn.failure.len()), (2, 2, 1));
        let Some(pb::request_op::Request::RequestPut(put)) = &txn.success[0].request else {
            panic!("a put");
        };
        assert_eq!((put.key.as_ref(), put.value.as_ref()), (&b"a"[..], &b"1 2"[..]));
    }

    #[test]
    fn a_mistake_names_its_line() {
        let cases = [
            ("mod(a) > \"0\"", "line 1"),
            ("size(\"a\") > \"0\"", "unknown target size"),
            ("mod(\"a\") >> \"0\"", ">>"),
            ("mod(\"a\") > \"x\"", "invalid txn compare request"),
            ("\nfrob a\n", "line 2"),
            ("\nput \"a\n", "line 2"),
            ("\nput a\n", "value"),
            ("\nget a\n\nget b\n", "EOF"),
            ("", "EOF"),
        ];
        for (text, expected) in cases {
            let error = parse(text).expect_err(text).to_string();
            assert!(error.contains(expected), "{text:?}: {error}");
        }
    }
}
