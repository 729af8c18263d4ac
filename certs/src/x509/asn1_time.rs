//! ASN.1 encoding of times: whole seconds, UTC.

use time::OffsetDateTime;
use yasna::DERWriter;
use yasna::models::{GeneralizedTime, UTCTime};

/// Years that RFC 5280 writes as UTCTime.
const UTC_TIME_YEARS: std::ops::Range<i32> = 1950..2050;

/// UTCTime up to 2049, then GeneralizedTime.
pub(super) fn write(writer: DERWriter<'_>, at: OffsetDateTime) {
    let at = whole_seconds(at);
    if UTC_TIME_YEARS.contains(&at.year()) {
        writer.write_utctime(&UTCTime::from_datetime(at));
    } else {
        writer.write_generalized_time(&GeneralizedTime::from_datetime(at));
    }
}

pub(super) fn write_generalized(writer: DERWriter<'_>, at: OffsetDateTime) {
    writer.write_generalized_time(&GeneralizedTime::from_datetime(whole_seconds(at)));
}

fn whole_seconds(at: OffsetDateTime) -> OffsetDateTime {
    at.to_offset(time::UtcOffset::UTC).replace_nanosecond(0).expect("zero is a nanosecond")
}
