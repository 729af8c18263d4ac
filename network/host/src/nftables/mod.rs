//! nftables over netlink, without the program `nft`. Numbers are those of `linux/netfilter/nf_tables.h`.
//!
//! A [`Rule`] is a list of [`Term`]s, which `encode` turns into the expressions that `nft` would send for
//! the same words, so that `nft list ruleset` shows them. A [`Table`] collects changes for one transaction
//! and notices when others remove its rules. [`Kernel`] reads the ruleset. All calls block, and work in the
//! network namespace in which their socket was opened.

mod encode;
mod kernel;
mod rule;
mod set;
mod table;

pub use kernel::{BaseChain, Kernel, ListedRule, is_supported};
pub use rule::{Family, Field, Flow, Hook, Op, Rule, Side, Term, Verdict};
pub use set::{Element, SetKind, Value};
pub use table::{ChainType, Table, delete_table};
