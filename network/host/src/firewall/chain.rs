//! A foreign chain, and the changes that admit a cluster's traffic in it. Decides without I/O.

use std::io;

use super::Traffic;
use super::grant::{Dialect, Grant};
use crate::nftables::{BaseChain, Family, ListedRule, Verdict};

/// Depth to which unconditional jumps are followed. The kernel allows as many.
const MAX_JUMPS: usize = 16;

pub struct Chain {
    pub base: BaseChain,
    pub dialect: Dialect,
    pub rules: Vec<ListedRule>,
    /// True if it drops what no rule accepts, by its policy or by a rule without conditions.
    pub blocks: bool,
}

#[derive(Default)]
pub struct Edit<'a> {
    pub stale: Vec<&'a ListedRule>,
    pub missing: Vec<Grant>,
}

/// Lists the rules of a chain of the same table.
pub type Lister<'a> = &'a dyn Fn(&str) -> io::Result<Vec<ListedRule>>;

impl Chain {
    pub fn read(base: BaseChain, dialect: Dialect, list: Lister) -> io::Result<Self> {
        let rules = list(&base.name)?;
        let blocks = base.drops_by_default || drops_all(&rules, list, MAX_JUMPS)?;
        Ok(Self { base, dialect, rules, blocks })
    }

    /// The name by which users know the chain's owner.
    pub fn firewall(&self) -> String {
        let jumps_to = |prefix| {
            self.rules.iter().any(|rule| {
                matches!(&rule.verdict, Some(Verdict::Jump(chain)) if chain.starts_with(prefix))
            })
        };
        match self.dialect {
            _ if jumps_to("ufw") => "ufw".to_owned(),
            _ if jumps_to("DOCKER") => "Docker".to_owned(),
            Dialect::Iptables => "iptables".to_owned(),
            Dialect::Legacy => "iptables-legacy".to_owned(),
            Dialect::Nft => {
                format!("nftables (table {} {})", self.base.family.keyword(), self.base.table)
            }
        }
    }

    /// Leaves exactly the rules for `traffic` among those whose comment begins with `mark`.
    pub fn edit(&self, mark: &str, traffic: Option<&Traffic>) -> Edit<'_> {
        let traffic = traffic.filter(|_| self.blocks);
        let wanted = traffic.map(|it| it.grants(self.base.family, self.base.hook));
        let comment = |grant: Grant| (grant.comment(mark), grant);
        let mut missing = Vec::from_iter(wanted.into_iter().flatten().map(comment));
        let mut stale = vec![];
        for rule in &self.rules {
            let Some(own) = rule.comment.as_ref().filter(|it| it.starts_with(mark)) else {
                continue;
            };
            match missing.iter().position(|(comment, _)| comment == own) {
                Some(at) => drop(missing.remove(at)),
                None => stale.push(rule),
            }
        }
        Edit { stale, missing: missing.into_iter().map(|(_, grant)| grant).collect() }
    }

    /// The program that edits a chain of iptables.
    pub fn program(&self) -> String {
        let ip = if self.base.family == Family::Ip6 { "ip6" } else { "ip" };
        format!("{ip}tables{}", if self.dialect == Dialect::Legacy { "-legacy" } else { "" })
    }

    /// The shell command that adds a rule by hand.
    pub fn command(&self, grant: &Grant, mark: &str) -> String {
        let BaseChain { family, table, name, .. } = &self.base;
        if self.dialect == Dialect::Nft {
            let rule =
                format!("insert rule {} {table} {name} {}", family.keyword(), grant.text(mark));
            return format!("nft '{}'", rule.replace('\'', r"'\''"));
        }
        let table = if table == "filter" { String::new() } else { format!(" -t {table}") };
        format!("{}{table} -I {name} {}", self.program(), grant.arguments(mark).join(" "))
    }
}

fn drops_all(rules: &[ListedRule], list: Lister, jumps: usize) -> io::Result<bool> {
    for rule in rules.iter().filter(|rule| rule.conditions.is_empty()) {
        match &rule.verdict {
            Some(Verdict::Drop) => return Ok(true),
            Some(Verdict::Accept | Verdict::Return) => return Ok(false),
            Some(Verdict::Jump(chain) | Verdict::Goto(chain))
                if jumps > 0 && drops_all(&list(chain)?, list, jumps - 1)? =>
            {
                return Ok(true);
            }
            Some(Verdict::Jump(_) | Verdict::Goto(_)) | None => {}
        }
    }
    Ok(false)
}
