//! ASN.1 encoding of times: whole seconds, UTC.

use time::OffsetDateTime;
use yasna::DERWriter;
use yasna::models::GeneralizedTime;

pub(super) fn write_generalized(writer: DERWriter<'_>, at: OffsetDateTime) {
    writer.write_generalized_time(&GeneralizedTime::from_datetime(whole_seconds(at)));
}

pub(super) fn whole_seconds(at: OffsetDateTime) -> OffsetDateTime {
    at.to_offset(time::UtcOffset::UTC).replace_nanosecond(0).expect("zero is a nanosecond")
}
