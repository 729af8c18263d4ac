//! The Content-Type header: format of a request body.

use objects::decode::Format;
use resources::Status;
use resources::status::Details;

const JSON: &str = "application/json";
const YAML: &str = "application/yaml";
const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";

/// Format of a body that is one object; JSON without the header.
pub fn body_format(header: Option<&str>) -> Result<Format, Status> {
    match essence(header) {
        "" | JSON => Ok(Format::Json),
        YAML => Ok(Format::Yaml),
        PROTOBUF => Ok(Format::Protobuf),
        _ => Err(Status::unsupported_media_type(&[JSON, YAML, PROTOBUF])),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PatchType {
    /// RFC 6902.
    Json,
    /// RFC 7386.
    Merge,
    /// Kubernetes' strategic merge patch.
    Strategic,
    /// Server-side apply.
    Apply,
}

const PATCHES: [&str; 4] = [
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
    "application/apply-patch+yaml",
];

impl PatchType {
    pub fn parse(header: Option<&str>) -> Result<Self, Status> {
        match essence(header) {
            "application/json-patch+json" => Ok(Self::Json),
            "application/merge-patch+json" => Ok(Self::Merge),
            "application/strategic-merge-patch+json" => Ok(Self::Strategic),
            "application/apply-patch+yaml" => Ok(Self::Apply),
            // Upstream too refuses CBOR (`apply-patch+cbor`) unless it is told to read it.
            _ => {
                let mut status = Status::unsupported_media_type(&PATCHES);
                // Upstream does not say which ones it takes.
                status.message = format!(
                    "415: Unsupported Media Type: accepted media types include: {}",
                    PATCHES.join(", ")
                );
                Err(status.with_details(Details::default()))
            }
        }
    }
}

/// The media type without its parameters.
fn essence(header: Option<&str>) -> &str {
    header.unwrap_or_default().split(';').next().unwrap_or_default().trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_are_json_unless_said_otherwise() {
        let rows = [
            (None, Ok(Format::Json)),
            (Some("application/json; charset=utf-8"), Ok(Format::Json)),
            (Some("application/yaml"), Ok(Format::Yaml)),
            (Some("application/vnd.kubernetes.protobuf"), Ok(Format::Protobuf)),
            (Some("text/plain"), Err(415)),
        ];
        for (header, expected) in rows {
            assert_eq!(body_format(header).map_err(|status| status.code), expected);
        }
    }

    #[test]
    fn an_apply_is_yaml() {
        assert_eq!(PatchType::parse(Some("application/apply-patch+yaml")), Ok(PatchType::Apply));
        let refused = PatchType::parse(Some("application/apply-patch+cbor")).unwrap_err();
        assert!(refused.code == 415 && refused.message.ends_with("application/apply-patch+yaml"));
    }
}
