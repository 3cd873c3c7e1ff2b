//! Parses the times in conditions such as `DateLessThan`.

use mucura_s3_wire::config::date::parse_iso8601;

/// Parses a date or time in ISO 8601, or a number of seconds since 1970. Gives milliseconds since 1970.
pub(super) fn parse_moment(text: &str) -> Option<u64> {
    if text.len() <= 12 && !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return text.parse::<u64>().ok()?.checked_mul(1_000);
    }
    // A time without an offset would mean something else to its author in Lyon or Beijing than to the server.
    let lacks_offset = text.split_once('T').is_some_and(|(_, time)| !time.contains(['Z', '+', '-']));
    parse_iso8601(text).filter(|_| !lacks_offset)
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_s3_wire::time::iso8601;
    use proptest::prelude::*;

    #[test]
    fn the_forms_of_the_reference_are_read() {
        let day = 1_372_550_400_000;
        for text in [
            "2013-06-30",
            "2013-06-30T00:00:00Z",
            "2013-06-30T00:00:00.000Z",
            "2013-06-30T00:00:00+00:00",
            "2013-06-30T01:00:00+01:00",
            "2013-06-29T19:00-05:00",
        ] {
            assert_eq!(parse_moment(text), Some(day), "{text}");
        }
        assert_eq!(parse_moment("1372550400"), Some(day));
        assert_eq!(parse_moment("2013-06-30T00:00:01.25Z"), Some(day + 1_250));
        for text in ["", "soon", "2013-6-30", "2013-06-31", "2013-06-30T00:00:00", "2013-06-30T0:00:00Z"] {
            assert_eq!(parse_moment(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn what_is_written_reads_back(unix_ms in 0_u64..253_402_300_799_999) {
            prop_assert_eq!(parse_moment(&iso8601(unix_ms)), Some(unix_ms));
        }

        #[test]
        fn arbitrary_text_never_panics(text in ".{0,30}") {
            parse_moment(&text);
        }
    }
}
