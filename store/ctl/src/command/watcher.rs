//! Watch client that resumes after a broken connection, from the last revision it has seen, at the
//! same endpoint or the next, as clientv3 does.

use std::time::Duration;

use bytes::Bytes;
use store_contract::auth::Refusal;
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::watch_request::RequestUnion;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Status, Streaming};

use super::refusal;
use super::request::Range;
use crate::connect::Session;

/// Queue of requests to the server: the creation, and manual progress requests.
const REQUESTS: usize = 16;
/// Pause before a broken watch is resumed.
const PAUSE: Duration = Duration::from_millis(200);
/// Time after which a watch that cannot be resumed fails.
const RESUME_FOR: Duration = Duration::from_secs(600);

/// Range and options of a watch.
#[derive(Clone, Debug, Default)]
pub struct WatchOptions {
    pub key: Bytes,
    pub range_end: Bytes,
    /// 0 for from now on.
    pub revision: i64,
    pub prev_kv: bool,
    pub progress_notify: bool,
    /// Cancel the watch when its member has no leader.
    pub require_leader: bool,
}

impl WatchOptions {
    pub fn new((key, range_end): Range, revision: i64) -> Self {
        Self { key, range_end, revision, ..Self::default() }
    }
}

pub struct Watcher {
    session: Session,
    options: WatchOptions,
    requests: mpsc::Sender<pb::WatchRequest>,
    answers: Streaming<pb::WatchResponse>,
    /// True after a token renewal until the next answer: a second refusal is final.
    renewed: bool,
}

/// Sends manual progress requests to a watch.
#[derive(Clone)]
pub struct ProgressRequests(mpsc::Sender<()>);

impl ProgressRequests {
    /// Does nothing if the watch has ended.
    pub async fn ask(&self) {
        let _ = self.0.send(()).await;
    }
}

/// The receiving side of [`ProgressRequests`].
pub type ProgressReceiver = mpsc::Receiver<()>;

pub fn progress_requests() -> (ProgressRequests, ProgressReceiver) {
    let (sender, receiver) = mpsc::channel(REQUESTS);
    (ProgressRequests(sender), receiver)
}

impl Watcher {
    pub async fn open(session: &Session, options: WatchOptions) -> anyhow::Result<Self> {
        let (requests, answers) =
            create(session, &options).await.map_err(|status| refusal(&status))?;
        Ok(Self { session: session.clone(), options, requests, answers, renewed: false })
    }

    /// The next answer: events, progress, or the end (`canceled`), after which there are none. The
    /// confirmation of the creation is not returned.
    pub async fn next(&mut self) -> anyhow::Result<pb::WatchResponse> {
        loop {
            match self.answers.message().await {
                Ok(Some(answer)) if self.is_expired_token(&answer) => self.renew_token().await?,
                Ok(Some(answer)) => {
                    self.note(&answer);
                    if !answer.created || answer.canceled {
                        return Ok(answer);
                    }
                }
                Ok(None) => self.resume(Status::unavailable("the server ended the watch")).await?,
                Err(status) => self.resume(status).await?,
            }
        }
    }

    pub async fn ask_progress(&mut self) {
        let request = RequestUnion::ProgressRequest(pb::WatchProgressRequest {});
        // `next` notices a broken stream and resumes it.
        let _ = self.requests.send(pb::WatchRequest { request_union: Some(request) }).await;
    }

    /// Records the revision to resume from.
    fn note(&mut self, answer: &pb::WatchResponse) {
        self.renewed = false;
        let seen = match answer.events.last().and_then(|event| event.kv.as_ref()) {
            Some(kv) => kv.mod_revision,
            None if answer.created && self.options.revision != 0 => return,
            None => answer.header.as_ref().map_or(0, |header| header.revision),
        };
        if !answer.canceled && seen > 0 {
            self.options.revision = self.options.revision.max(seen + 1);
        }
    }

    fn is_expired_token(&self, answer: &pb::WatchResponse) -> bool {
        answer.canceled
            && !self.renewed
            && Refusal::from_message(&answer.cancel_reason) == Some(Refusal::InvalidToken)
    }

    async fn renew_token(&mut self) -> anyhow::Result<()> {
        self.session.forget_token().await;
        let opened =
            create(&self.session, &self.options).await.map_err(|status| refusal(&status))?;
        (self.requests, self.answers) = opened;
        self.renewed = true;
        Ok(())
    }

    async fn resume(&mut self, mut status: Status) -> anyhow::Result<()> {
        let deadline = Instant::now() + RESUME_FOR;
        while is_transient(&status) && Instant::now() < deadline {
            sleep(PAUSE).await;
            match create(&self.session, &self.options).await {
                Ok((requests, answers)) => {
                    (self.requests, self.answers) = (requests, answers);
                    return Ok(());
                }
                Err(error) => status = error,
            }
        }
        Err(refusal(&status))
    }
}

/// True if the connection or the member failed, rather than the request.
pub fn is_transient(status: &Status) -> bool {
    matches!(status.code(), Code::Unavailable | Code::Internal | Code::Unknown | Code::Cancelled)
}

type Opened = (mpsc::Sender<pb::WatchRequest>, Streaming<pb::WatchResponse>);

async fn create(session: &Session, options: &WatchOptions) -> Result<Opened, Status> {
    let create = pb::WatchCreateRequest {
        key: options.key.clone(),
        range_end: options.range_end.clone(),
        start_revision: options.revision,
        progress_notify: options.progress_notify,
        prev_kv: options.prev_kv,
        ..Default::default()
    };
    // Kept open: the watch ends with its stream of requests.
    let (requests, stream) = mpsc::channel(REQUESTS);
    let first = pb::WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    requests.send(first).await.map_err(|_| Status::internal("the stream is closed"))?;
    let mut request = Request::new(ReceiverStream::new(stream));
    if options.require_leader {
        request
            .metadata_mut()
            .insert("hasleader", tonic::metadata::MetadataValue::from_static("true"));
    }
    let answers = session.watch().watch(request).await?.into_inner();
    Ok((requests, answers))
}
