//! The responses of a watch stream that are ready together, framed for gRPC.

use bytes::Bytes;
use prost::Message;
use store_proto::etcdserverpb as pb;
use tonic::Status;

use crate::server::calls::frames::{self, HEAD_BYTES};
use crate::server::encoding::ShownEvent;

/// Bytes after which no further response is added.
const FULL_BYTES: usize = 32 << 10;

/// Holds no memory while it is empty.
#[derive(Default)]
pub(super) struct Answers(Vec<u8>);

impl Answers {
    /// Adds `response` with `events` as its own. A failure adds nothing.
    pub(super) fn add(
        &mut self,
        response: &pb::WatchResponse,
        events: &[ShownEvent<'_>],
    ) -> Result<(), Status> {
        let length = response.encoded_len() + events.iter().map(ShownEvent::bytes).sum::<usize>();
        frames::check_response(length, "watch with fragments")?;
        let start = self.0.len();
        self.0.reserve(HEAD_BYTES + length);
        self.0.extend(frames::head(length as u32));
        response.encode_raw(&mut self.0);
        if let Err(damaged) = events.iter().try_for_each(|event| event.write(&mut self.0)) {
            self.0.truncate(start);
            return Err(damaged.into());
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.0.len() >= FULL_BYTES
    }

    pub(super) fn take(&mut self) -> Bytes {
        std::mem::take(&mut self.0).into()
    }
}
