//! gRPC client of a KMS plug-in. Calls are rare, so each has a connection of its own.

use std::collections::BTreeMap;
use std::time::Duration;

use grpc_client::Client;
use prost::Message;

use super::envelope::{Envelope, SEED, Secret};

/// Upstream's limits: 1 KiB each for key ID and cipher text, 32 KiB of annotations.
const MAX_RESPONSE_BYTES: usize = 35 << 10;

#[derive(Clone, Debug, thiserror::Error)]
#[error("the KMS plugin at {endpoint} failed in {method}: {reason}")]
pub struct Error {
    endpoint: String,
    method: &'static str,
    reason: String,
}

impl From<Error> for store_contract::Error {
    fn from(error: Error) -> Self {
        const INTERNAL: i32 = 13;
        Self::Remote { code: INTERNAL, message: error.to_string() }
    }
}

#[derive(Message)]
pub struct StatusResponse {
    #[prost(string, tag = "1")]
    pub version: String,
    #[prost(string, tag = "2")]
    pub healthz: String,
    #[prost(string, tag = "3")]
    pub key_id: String,
}

/// `DecryptRequest`; its first two fields are `EncryptRequest`.
#[derive(Message)]
pub struct Request {
    #[prost(bytes = "vec", tag = "1")]
    pub text: Vec<u8>,
    #[prost(string, tag = "2")]
    pub uid: String,
    #[prost(string, tag = "3")]
    pub key_id: String,
    #[prost(btree_map = "string, bytes", tag = "4")]
    pub annotations: BTreeMap<String, Vec<u8>>,
}

/// `EncryptResponse`; its first field is `DecryptResponse`.
#[derive(Message)]
pub struct Response {
    #[prost(bytes = "vec", tag = "1")]
    pub text: Vec<u8>,
    #[prost(string, tag = "2")]
    pub key_id: String,
    #[prost(btree_map = "string, bytes", tag = "3")]
    pub annotations: BTreeMap<String, Vec<u8>>,
}

pub struct Plugin {
    /// `unix:///path`, or `unix:///@name` for an abstract socket.
    pub endpoint: String,
    pub timeout: Duration,
}

impl Plugin {
    /// The ID of the key that a healthy plug-in encrypts with.
    pub async fn status(&self) -> Result<String, Error> {
        let StatusResponse { version, healthz, key_id } = self.call("Status", &()).await?;
        let reason = match (version.as_str(), healthz.as_str()) {
            ("v2" | "v2beta1", "ok") if key_id.is_empty() => "it names no key".to_owned(),
            ("v2" | "v2beta1", "ok") => return Ok(key_id),
            (_, "ok") => format!("its version is {version:?}, not v2"),
            _ => format!("its health is {healthz:?}"),
        };
        Err(self.error("Status", reason))
    }

    /// An envelope without data.
    pub async fn encrypt(&self, seed: &Secret, wanted_key: &str) -> Result<Envelope, Error> {
        let request = Request { text: seed.to_vec(), uid: uid(), ..Request::default() };
        let Response { text, key_id, annotations } = self.call("Encrypt", &request).await?;
        if text.is_empty() || key_id != wanted_key {
            let reason = "it returned no cipher text by the key that its status names";
            return Err(self.error("Encrypt", reason.to_owned()));
        }
        Ok(Envelope {
            data: Vec::new(),
            key_id,
            encrypted_secret: text,
            annotations,
            secret_type: SEED,
        })
    }

    pub async fn decrypt(&self, envelope: &Envelope) -> Result<Secret, Error> {
        let Envelope { encrypted_secret, key_id, annotations, .. } = envelope.clone();
        let request = Request { text: encrypted_secret, uid: uid(), key_id, annotations };
        let response: Response = self.call("Decrypt", &request).await?;
        let secret = Secret::try_from(response.text);
        secret.map_err(|text| {
            self.error("Decrypt", format!("it returned {} bytes, not 32", text.len()))
        })
    }

    async fn call<T: Message + Default>(
        &self,
        method: &'static str,
        request: &impl Message,
    ) -> Result<T, Error> {
        let path = self.endpoint.trim_start_matches("unix://");
        let path =
            path.strip_prefix("/@").map_or_else(|| path.to_owned(), |name| format!("\0{name}"));
        let mut client = Client::new(path);
        client.max_message_bytes = MAX_RESPONSE_BYTES;
        let name = format!("/v2.KeyManagementService/{method}");
        client.unary(&name, request, self.timeout).await.map_err(|status| {
            let has_message = !status.message.is_empty();
            self.error(method, if has_message { status.message } else { status.to_string() })
        })
    }

    fn error(&self, method: &'static str, reason: String) -> Error {
        Error { endpoint: self.endpoint.clone(), method, reason }
    }
}

fn uid() -> String {
    uuid::Uuid::new_v4().to_string()
}
