//! Reads dates in XML documents and headers, in the forms of ISO 8601.

use time::format_description::well_known::Iso8601;
use time::{Date, OffsetDateTime, PrimitiveDateTime};

/// Reads a date such as `2026-11-22` or `2026-11-22T15:00:00Z` as milliseconds since 1970. The time may have
/// a fraction of a second and an offset from UTC; without an offset it is UTC.
pub fn parse_iso8601(text: &str) -> Option<u64> {
    // The library also reads dates without dashes, which S3 does not have.
    if text.as_bytes().get(4) != Some(&b'-') {
        return None;
    }
    let date_time = OffsetDateTime::parse(text, &Iso8601::PARSING)
        .or_else(|_| PrimitiveDateTime::parse(text, &Iso8601::PARSING).map(PrimitiveDateTime::assume_utc))
        .or_else(|_| Date::parse(text, &Iso8601::PARSING).map(|date| date.midnight().assume_utc()))
        .ok()?;
    u64::try_from(date_time.unix_timestamp_nanos().div_euclid(1_000_000)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::iso8601;
    use proptest::prelude::*;

    const MS: u64 = 1_369_353_600_000;

    #[test]
    fn the_forms_that_clients_send_are_read() {
        for (text, ms) in [
            ("2013-05-24", MS),
            ("2013-05-24T00:00", MS),
            ("2013-05-24T00:00:00", MS),
            ("2013-05-24T00:00:00Z", MS),
            ("2013-05-24T00:00:00.5Z", MS + 500),
            ("2013-05-24T00:00:00.123999Z", MS + 123),
            ("2013-05-24T02:00:00+02:00", MS),
            ("2013-05-23T21:30:00-0230", MS),
        ] {
            assert_eq!(parse_iso8601(text), Some(ms), "{text}");
        }
    }

    #[test]
    fn other_texts_are_refused() {
        for text in [
            "",
            "20130524",
            "2013-5-24",
            "2013-02-30",
            "2013-05-24T",
            "2013-05-24T24:00:00Z",
            "2013-05-24T00:00:00+2",
            "2013-05-24T00:00:00.Z",
            "2013-05-24T00:00:00+é",
            "2013-05-24 00:00:00",
            "1970-01-01T00:00:00+01:00",
        ] {
            assert_eq!(parse_iso8601(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn what_is_written_reads_back(ms in 0_u64..=253_402_300_799_999) {
            prop_assert_eq!(parse_iso8601(&iso8601(ms)), Some(ms));
        }

        #[test]
        fn arbitrary_text_never_panics(text in ".*", time in "2013-05-24T[0-9:.Zé+-]{0,20}") {
            parse_iso8601(&text);
            parse_iso8601(&time);
        }
    }
}
