//! Conversion of JSON responses to YAML, while they are sent.

use axum::BoxError;
use axum::body::{Body, BodyDataStream};
use bytes::Bytes;
use futures::{StreamExt, stream};
use objects::yaml::Converter;

pub fn body(json: Body) -> Body {
    let source = Some((json.into_data_stream(), Converter::default()));
    Body::from_stream(stream::unfold(source, convert))
}

type Source = Option<(BodyDataStream, Converter)>;

/// The next part of the YAML text. An error ends the response, so that the client sees it cut off.
async fn convert(source: Source) -> Option<(Result<Bytes, BoxError>, Source)> {
    let (mut json, mut converter) = source?;
    let part: Result<(Vec<u8>, Source), BoxError> = match json.next().await {
        None => converter.finish().map(|yaml| (yaml, None)).map_err(Into::into),
        Some(Err(error)) => Err(error.into()),
        Some(Ok(part)) => {
            converter.feed(&part).map(|yaml| (yaml, Some((json, converter)))).map_err(Into::into)
        }
    };
    match part {
        Ok((yaml, source)) => Some((Ok(yaml.into()), source)),
        Err(error) => Some((Err(error), None)),
    }
}
