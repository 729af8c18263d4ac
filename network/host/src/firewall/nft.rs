//! Foreign chains in nf_tables: those of iptables-nft, and so of Docker and ufw, and those of nftables.conf.

use std::io;

use super::chain::{Chain, Edit};
use super::firewalld;
use super::grant::Dialect;
use crate::nftables::{BaseChain, Family, Kernel, Table};

const IPTABLES_TABLES: [&str; 4] = ["filter", "mangle", "raw", "security"];
/// Expressions that iptables never writes. With one of them a chain is nft's, whatever its name.
const NFT_ONLY: [&str; 2] = ["ct", "lookup"];

pub fn chains(kernel: &Kernel) -> io::Result<Vec<Chain>> {
    let mut all = vec![];
    for base in kernel.base_chains()? {
        let (family, table) = (base.family, base.table.clone());
        // During a reload, firewalld has a further table that drops everything.
        if table.starts_with(firewalld::TABLE) || table.starts_with("coracle-") {
            continue;
        }
        let dialect = if has_iptables_name(&base) { Dialect::Iptables } else { Dialect::Nft };
        let mut chain =
            Chain::read(base, dialect, &|name| kernel.rules(family, &table, Some(name)))?;
        let mut conditions = chain.rules.iter().flat_map(|rule| &rule.conditions);
        if conditions.any(|name| NFT_ONLY.contains(&name.as_str())) {
            chain.dialect = Dialect::Nft;
        }
        chain.blocks &= kernel.active_table(family, &table)?.is_some();
        all.push(chain);
    }
    Ok(all)
}

fn has_iptables_name(chain: &BaseChain) -> bool {
    chain.family != Family::Inet
        && IPTABLES_TABLES.contains(&chain.table.as_str())
        && chain.name == chain.hook.keyword().to_uppercase()
}

/// One transaction.
pub fn apply(chain: &Chain, edit: &Edit, mark: &str) -> io::Result<()> {
    let BaseChain { family, table, name, .. } = &chain.base;
    let mut table = Table::open(*family, table)?;
    edit.stale.iter().for_each(|rule| table.delete_rule(name, rule.handle));
    edit.missing
        .iter()
        .rev()
        .for_each(|grant| table.insert(name, &grant.rule(chain.dialect, mark)));
    table.commit()
}
