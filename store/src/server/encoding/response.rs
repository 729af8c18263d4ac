//! The responses of Range, Put, DeleteRange and Txn.

use prost::encoding::message;
use tonic::Status;

use super::fields::{Fields, delimited_bytes, number_bytes, write_length, write_number};
use crate::server::calls::frames;
use crate::server::convert;
use crate::types::*;

/// The receiver of a message. It may put off reading the values.
pub(in crate::server) trait Sink {
    /// The buffer for the next fields that hold no value.
    fn buffer(&mut self) -> &mut Vec<u8>;

    /// Adds each of `kvs` as field `tag`.
    fn add(&mut self, tag: u32, kvs: Vec<KeyValue>) -> Result<(), Damaged>;
}

impl Sink for Vec<u8> {
    fn buffer(&mut self) -> &mut Vec<u8> {
        self
    }

    fn add(&mut self, tag: u32, kvs: Vec<KeyValue>) -> Result<(), Damaged> {
        kvs.iter().try_for_each(|kv| Fields::of(kv).write(tag, self))
    }
}

/// A response: a header, and a body of all other fields.
pub(in crate::server) trait Encode: Sized {
    fn header(&self) -> Header;

    fn body_bytes(&self) -> usize;

    fn write_body(self, out: &mut impl Sink) -> Result<(), Damaged>;

    /// The length of the message. Reads no value.
    fn length(&self) -> usize {
        let header = convert::header(self.header());
        header.map_or(0, |header| message::encoded_len(1, &header)) + self.body_bytes()
    }

    /// The length, unless the message is too large to send.
    fn checked_length(&self) -> Result<usize, Status> {
        let length = self.length();
        frames::check_response(length, "read the range in pages, with a limit")?;
        Ok(length)
    }

    /// A failure leaves part of the message in `out`.
    fn write(self, out: &mut impl Sink) -> Result<(), Damaged> {
        if let Some(header) = convert::header(self.header()) {
            message::encode(1, &header, out.buffer());
        }
        self.write_body(out)
    }
}

fn list_bytes(kvs: &[KeyValue]) -> usize {
    kvs.iter().map(|kv| Fields::of(kv).bytes()).sum()
}

impl Encode for RangeResponse {
    fn header(&self) -> Header {
        self.header
    }

    fn body_bytes(&self) -> usize {
        list_bytes(&self.kvs) + number_bytes(self.more.into()) + number_bytes(self.count)
    }

    fn write_body(self, out: &mut impl Sink) -> Result<(), Damaged> {
        out.add(2, self.kvs)?;
        write_number(3, self.more.into(), out.buffer());
        write_number(4, self.count, out.buffer());
        Ok(())
    }
}

impl Encode for PutResponse {
    fn header(&self) -> Header {
        self.header
    }

    fn body_bytes(&self) -> usize {
        list_bytes(self.prev_kv.as_slice())
    }

    fn write_body(self, out: &mut impl Sink) -> Result<(), Damaged> {
        out.add(2, Vec::from_iter(self.prev_kv))
    }
}

impl Encode for DeleteRangeResponse {
    fn header(&self) -> Header {
        self.header
    }

    fn body_bytes(&self) -> usize {
        number_bytes(self.deleted) + list_bytes(&self.prev_kvs)
    }

    fn write_body(self, out: &mut impl Sink) -> Result<(), Damaged> {
        write_number(2, self.deleted, out.buffer());
        out.add(3, self.prev_kvs)
    }
}

impl Encode for TxnResponse {
    fn header(&self) -> Header {
        self.header
    }

    fn body_bytes(&self) -> usize {
        let ops = self.responses.iter().map(|op| delimited_bytes(delimited_bytes(op.length())));
        number_bytes(self.succeeded.into()) + ops.sum::<usize>()
    }

    fn write_body(self, out: &mut impl Sink) -> Result<(), Damaged> {
        write_number(2, self.succeeded.into(), out.buffer());
        for op in self.responses {
            let tag = match op {
                ResponseOp::Range(_) => 1,
                ResponseOp::Put(_) => 2,
                ResponseOp::DeleteRange(_) => 3,
                ResponseOp::Txn(_) => 4,
            };
            let length = op.length();
            write_length(3, delimited_bytes(length), out.buffer());
            write_length(tag, length, out.buffer());
            op.write(out)?;
        }
        Ok(())
    }
}

/// The response inside the operation.
impl Encode for ResponseOp {
    fn header(&self) -> Header {
        convert::inner_header(self)
    }

    fn body_bytes(&self) -> usize {
        match self {
            Self::Range(response) => response.body_bytes(),
            Self::Put(response) => response.body_bytes(),
            Self::DeleteRange(response) => response.body_bytes(),
            Self::Txn(response) => response.body_bytes(),
        }
    }

    fn write_body(self, out: &mut impl Sink) -> Result<(), Damaged> {
        match self {
            Self::Range(response) => response.write_body(out),
            Self::Put(response) => response.write_body(out),
            Self::DeleteRange(response) => response.write_body(out),
            Self::Txn(response) => response.write_body(out),
        }
    }
}
