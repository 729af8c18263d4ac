//! The servers' records in the store, beside the API's objects. A record lasts until its server is removed.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use apiserver::{KEY_REPORTS, ROSTER};
use base::order::Order;
use controller_manager::PodRanges;
use serde::{Deserialize, Serialize};
use store::{
    DeleteRangeRequest, KeyRange, PutRequest, RangeRequest, RequestOp, Store, Txn, WatchRequest,
    Watcher,
};

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    pub name: String,
    /// Address of the API.
    pub address: SocketAddr,
    /// Its addresses outside of its NAT.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub external: Vec<IpAddr>,
    pub cluster_cidr: PodRanges,
    pub vip: Option<IpAddr>,
    /// Address of its DNS server.
    pub dns: Option<Ipv4Addr>,
    /// True if it can provision local volumes, and has a node for them.
    pub has_volumes: bool,
    /// True if its release reports its encryption keys under [`KEY_REPORTS`]. The API server reads this field.
    #[serde(default)]
    pub reports_keys: bool,
    /// True if its release reads the pages in which nodes list their bins. The API server reads this field.
    #[serde(default)]
    pub reads_bin_pages: bool,
    /// The [place](crate::State::place) of the copy beside its original that it is, or has joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<String>,
}

impl Record {
    /// Follows the host to a new address, also with a DNS server that was at the former one.
    pub fn move_to(&mut self, new: IpAddr) {
        if let IpAddr::V4(new) = new
            && self.dns.map(IpAddr::V4) == Some(self.address.ip())
        {
            self.dns = Some(new);
        }
        self.address.set_ip(new);
    }

    pub fn url(&self) -> String {
        format!("https://{}", self.address)
    }
}

#[derive(Clone)]
pub struct Roster(pub Arc<dyn Store>);

impl Roster {
    /// The oldest server first.
    pub async fn list(&self) -> anyhow::Result<Vec<Record>> {
        self.read(RangeRequest::default()).await
    }

    /// The records as this server's member has them, which may be outdated.
    pub async fn list_without_quorum(&self) -> anyhow::Result<Vec<Record>> {
        self.read(RangeRequest { serializable: true, ..Default::default() }).await
    }

    async fn read(&self, options: RangeRequest) -> anyhow::Result<Vec<Record>> {
        let request = RangeRequest { range: KeyRange::prefix(ROSTER), ..options };
        let mut found = self.0.range(request).await?.kvs;
        found.order_by_key(|kv| kv.create_revision);
        let values = found.iter().map(|kv| kv.value.read()).collect::<Result<Vec<_>, _>>()?;
        Ok(values.iter().filter_map(|value| serde_json::from_slice(value).ok()).collect())
    }

    pub async fn watch(&self) -> anyhow::Result<Watcher> {
        Ok(self
            .0
            .watch(WatchRequest { range: KeyRange::prefix(ROSTER), start_revision: 0 })
            .await?)
    }

    /// Writes nothing if the record is there already, which a store without space would refuse.
    pub async fn put(&self, record: &Record) -> anyhow::Result<()> {
        let (key, value) = (format!("{ROSTER}{}", record.name), serde_json::to_vec(record)?);
        let stored = RangeRequest { range: KeyRange::single(key.clone()), ..Default::default() };
        let stored = self.0.range(stored).await?.kvs;
        if stored.first().is_some_and(|kv| kv.value.read().is_ok_and(|stored| stored == value)) {
            return Ok(());
        }
        self.0
            .put(PutRequest { key: key.into(), value: value.into(), ..Default::default() })
            .await?;
        Ok(())
    }

    pub async fn delete(&self, name: &str) -> anyhow::Result<()> {
        crate::agent_tokens::remember_removal(self, name).await?;
        let deletions = [ROSTER, KEY_REPORTS].map(|prefix| {
            let range = KeyRange::single(format!("{prefix}{name}"));
            RequestOp::DeleteRange(DeleteRangeRequest { range, prev_kv: false })
        });
        self.0
            .txn(Txn { compare: Vec::new(), success: deletions.into(), failure: Vec::new() })
            .await?;
        Ok(())
    }

    pub async fn keep_only(&self, name: &str) -> anyhow::Result<()> {
        for other in self.list().await?.iter().filter(|record| record.name != name) {
            self.delete(&other.name).await?;
        }
        Ok(())
    }
}

/// A linearizable read: true once this process knows every write that any server has acknowledged.
pub async fn catch_up(store: &dyn Store) -> bool {
    const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);
    let request =
        RangeRequest { range: KeyRange::single(ROSTER), count_only: true, ..Default::default() };
    matches!(tokio::time::timeout(TIMEOUT, store.range(request)).await, Ok(Ok(_)))
}
