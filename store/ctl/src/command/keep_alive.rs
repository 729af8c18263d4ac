//! Lease keep-alive that survives a broken connection.

use std::time::Duration;

use store_contract::auth::Refusal;
use store_proto::etcdserverpb as pb;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::watcher::is_transient;
use super::{refusal, within};
use crate::connect::Session;

/// Pause before a broken stream is opened again.
const PAUSE: Duration = Duration::from_millis(500);

type Opened = (mpsc::Sender<pb::LeaseKeepAliveRequest>, Streaming<pb::LeaseKeepAliveResponse>);

/// Renews one lease.
pub struct KeepAlive {
    session: Session,
    id: i64,
    stream: Option<Opened>,
    /// Expiry of the lease, from the last renewal; unknown until the first answer.
    expires: Option<Instant>,
}

impl KeepAlive {
    pub fn new(session: Session, id: i64) -> Self {
        Self { session, id, stream: None, expires: None }
    }

    /// Renews once. The answer's TTL is 0 if the lease has expired; that is also assumed when no
    /// server answers for longer than the TTL.
    pub async fn renew(&mut self) -> anyhow::Result<pb::LeaseKeepAliveResponse> {
        loop {
            match self.try_renew().await {
                Ok(answer) => {
                    let ttl = base::time::seconds(answer.ttl);
                    self.expires = Some(Instant::now() + ttl);
                    return Ok(answer);
                }
                Err(status) if is_transient(&status) || is_expired_token(&status) => {
                    self.stream = None;
                    if is_expired_token(&status) {
                        self.session.forget_token().await;
                    }
                    match self.expires {
                        Some(expires) if Instant::now() < expires => sleep(PAUSE).await,
                        Some(_) => return Ok(pb::LeaseKeepAliveResponse::default()),
                        None => return Err(refusal(&status)),
                    }
                }
                Err(status) => return Err(refusal(&status)),
            }
        }
    }

    async fn try_renew(&mut self) -> Result<pb::LeaseKeepAliveResponse, Status> {
        let request = pb::LeaseKeepAliveRequest { id: self.id };
        let deadline = self.answer_timeout();
        if self.stream.is_none() {
            let (requests, stream) = mpsc::channel(1);
            requests.send(request).await.map_err(|_| Status::unavailable("closed"))?;
            let mut client = self.session.lease();
            let opening = client.lease_keep_alive(ReceiverStream::new(stream));
            let answers = timeout(deadline, opening).await.map_err(|_| no_answer())??;
            self.stream = Some((requests, answers.into_inner()));
        } else if let Some((requests, _)) = &self.stream {
            requests.send(request).await.map_err(|_| Status::unavailable("closed"))?;
        }
        let Some((_, answers)) = &mut self.stream else { return Err(no_answer()) };
        let answer = timeout(deadline, answers.message()).await.map_err(|_| no_answer())??;
        answer.ok_or_else(|| Status::unavailable("the server ended the stream"))
    }

    /// Timeout of one renewal: the rest of the lease's TTL, once that is known.
    fn answer_timeout(&self) -> Duration {
        const FIRST: Duration = Duration::from_secs(10);
        let left = self.expires.map(|expires| expires.saturating_duration_since(Instant::now()));
        left.map_or(FIRST, |left| left.max(PAUSE))
    }
}

fn no_answer() -> Status {
    Status::unavailable("the renewal of the lease was not answered")
}

fn is_expired_token(status: &Status) -> bool {
    Refusal::from_message(status.message()) == Some(Refusal::InvalidToken)
}

/// Time between renewals: a third of the lease's, as clientv3 does.
pub fn interval(ttl: i64) -> Duration {
    base::time::seconds(ttl.max(1)) / 3
}

/// A lease granted to this process and renewed in the background.
pub struct HeldLease {
    pub id: i64,
    session: Session,
    lost: watch::Receiver<bool>,
    renewal: JoinHandle<()>,
}

impl HeldLease {
    pub async fn grant(session: Session, ttl: i64, timeout: Duration) -> anyhow::Result<Self> {
        let request = pb::LeaseGrantRequest { ttl, id: 0 };
        let granted = within(timeout, session.lease().lease_grant(request)).await?;
        let (expired, lost) = watch::channel(false);
        let mut keep_alive = KeepAlive::new(session.clone(), granted.id);
        let renewal = base::task::spawn(async move {
            while let Ok(pb::LeaseKeepAliveResponse { ttl: 1.., .. }) = keep_alive.renew().await {
                sleep(interval(granted.ttl)).await;
            }
            expired.send_replace(true);
        });
        Ok(Self { id: granted.id, session, lost, renewal })
    }

    /// Returns when the lease has expired.
    pub async fn lost(&self) {
        // A dropped sender means that the renewal task ended: the lease is lost too.
        let _ = self.lost.clone().wait_for(|lost| *lost).await;
    }

    /// Revokes the lease now instead of letting it expire.
    pub async fn revoke(self, timeout: Duration) {
        self.renewal.abort();
        let request = pb::LeaseRevokeRequest { id: self.id };
        // If this fails, the lease expires by itself.
        let _ = within(timeout, self.session.lease().lease_revoke(request)).await;
    }
}
