//! Formats and parses the times of S3 and HTTP. Times are milliseconds since 1970 (UTC); no clock is read.

use std::str::FromStr;

use time::{Date, Month, OffsetDateTime, Time};

/// The last millisecond of the year 9999, the last year that the formats can write.
const LAST_MS: u64 = 253_402_300_799_999;
const WEEKDAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// The calendar fields of a time. Times after [`LAST_MS`] are treated as the last one that the formats can
/// write.
fn calendar(unix_ms: u64) -> OffsetDateTime {
    let seconds = i64::try_from(unix_ms.min(LAST_MS) / 1_000).unwrap_or_default();
    OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH)
}

/// The name with this number, from 0.
fn name(names: &[&'static str], number: u8) -> &'static str {
    names.get(usize::from(number)).copied().unwrap_or_default()
}

/// Milliseconds since 1970 of a date and time; `None` if it does not exist or is before 1970.
fn unix_ms(year: u16, month: u8, day: u8, hour: u8, minute: u8, second: u8) -> Option<u64> {
    // A leap second counts as the second before it.
    let second = if second == 60 { 59 } else { second };
    let date = Date::from_calendar_date(year.into(), Month::try_from(month).ok()?, day).ok()?;
    let moment = date.with_time(Time::from_hms(hour, minute, second).ok()?).assume_utc();
    u64::try_from(moment.unix_timestamp()).ok().map(|seconds| seconds * 1_000)
}

/// `2026-11-22T15:00:00.000Z`, as in listings.
pub fn iso8601(unix_ms: u64) -> String {
    let at = calendar(unix_ms);
    // A listing has a thousand of these, and `format!` takes several times as long.
    let mut text = String::with_capacity(24);
    for (number, digits, after) in [
        (u64::from(at.year().unsigned_abs()), 4, '-'),
        (u8::from(at.month()).into(), 2, '-'),
        (at.day().into(), 2, 'T'),
        (at.hour().into(), 2, ':'),
        (at.minute().into(), 2, ':'),
        (at.second().into(), 2, '.'),
        (unix_ms.min(LAST_MS) % 1_000, 3, 'Z'),
    ] {
        for digit in [number / 1000, number / 100, number / 10, number].into_iter().skip(4 - digits) {
            text.push(char::from(b'0' + (digit % 10) as u8));
        }
        text.push(after);
    }
    text
}

/// `2026-11-22T15:00:00Z`, as in the expiry of temporary credentials; the milliseconds are cut off.
pub fn iso8601_seconds(unix_ms: u64) -> String {
    iso8601(unix_ms - unix_ms % 1_000).replace(".000Z", "Z")
}

/// `Sun, 22 Nov 2026 15:00:00 GMT`, as in HTTP headers; the milliseconds are cut off.
pub fn http_date(unix_ms: u64) -> String {
    http_date_of(calendar(unix_ms))
}

/// As [`http_date`], for seconds that may lie before 1970; `None` outside the years 1 to 9999.
pub fn http_date_of_seconds(seconds: i64) -> Option<String> {
    OffsetDateTime::from_unix_timestamp(seconds).ok().filter(|at| at.year() > 0).map(http_date_of)
}

fn http_date_of(at: OffsetDateTime) -> String {
    format!(
        "{}, {:02} {} {:04} {:02}:{:02}:{:02} GMT",
        name(&WEEKDAYS, at.weekday().number_days_from_monday()),
        at.day(),
        name(&MONTHS, u8::from(at.month()) - 1),
        at.year(),
        at.hour(),
        at.minute(),
        at.second()
    )
}

/// `20261122T150000Z`, as in signatures.
pub fn amz_date(unix_ms: u64) -> String {
    let at = calendar(unix_ms);
    let (month, day) = (u8::from(at.month()), at.day());
    format!("{:04}{month:02}{day:02}T{:02}{:02}{:02}Z", at.year(), at.hour(), at.minute(), at.second())
}

pub fn parse_amz_date(text: &str) -> Option<u64> {
    let bytes: &[u8; 16] = text.as_bytes().try_into().ok()?;
    if bytes[8] != b'T' || bytes[15] != b'Z' {
        return None;
    }
    unix_ms(
        number(text.get(0..4)?)?,
        number(text.get(4..6)?)?,
        number(text.get(6..8)?)?,
        number(text.get(9..11)?)?,
        number(text.get(11..13)?)?,
        number(text.get(13..15)?)?,
    )
}

/// Reads an HTTP date in any of its three forms (RFC 9110, section 5.6.7).
pub fn parse_http_date(text: &str) -> Option<u64> {
    let mut words = text.split([' ', ',']).filter(|word| !word.is_empty());
    let weekday = words.next()?;
    if !weekday.bytes().all(|byte| byte.is_ascii_alphabetic()) {
        return None;
    }
    let second = words.next()?;
    let (day, month, year, clock, zone) = if let Some(month) = month_number(second) {
        // Sun Nov  6 08:49:37 1994
        let (day, clock, year) = (words.next()?, words.next()?, words.next()?);
        (number(day)?, month, number(year)?, clock, "GMT")
    } else if second.contains('-') {
        // Sunday, 06-Nov-94 08:49:37 GMT
        let mut date = second.split('-');
        let (day, month, year) = (date.next()?, date.next()?, number::<u16>(date.next()?)?);
        if date.next().is_some() {
            return None;
        }
        let year = match year {
            0..=69 => year + 2000,
            70..=99 => year + 1900,
            _ => year,
        };
        (number(day)?, month_number(month)?, year, words.next()?, words.next()?)
    } else {
        // Sun, 06 Nov 1994 08:49:37 GMT
        let (month, year) = (words.next()?, words.next()?);
        (number(second)?, month_number(month)?, number(year)?, words.next()?, words.next()?)
    };
    let utc = matches!(zone, "GMT" | "UTC" | "+0000" | "-0000" | "Z");
    if !utc || words.next().is_some() {
        return None;
    }
    let mut clock = clock.split(':');
    let (hour, minute, seconds) = (clock.next()?, clock.next()?, clock.next()?);
    if clock.next().is_some() {
        return None;
    }
    unix_ms(year, month, day, number(hour)?, number(minute)?, number(seconds)?)
}

fn month_number(name: &str) -> Option<u8> {
    (1..).zip(MONTHS).find(|(_, month)| month.eq_ignore_ascii_case(name)).map(|(number, _)| number)
}

/// A number of one to four digits, without sign.
fn number<T: FromStr>(text: &str) -> Option<T> {
    let digits = (1..=4).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    if digits { text.parse().ok() } else { None }
}

/// Writes a day, counted from 1970-01-01, as `2026-12-24`.
pub fn iso_day(day: u32) -> String {
    iso8601(u64::from(day) * 86_400_000).chars().take(10).collect()
}

/// Reads what [`iso_day`] writes.
pub fn parse_iso_day(text: &str) -> Option<u32> {
    let day =
        u32::try_from(parse_amz_date(&format!("{}T000000Z", text.replace('-', "")))? / 86_400_000).ok()?;
    (iso_day(day) == text).then_some(day)
}

/// The first day of the month that contains this day. Both are counted from 1970-01-01.
pub fn first_day_of_month(day: u32) -> u32 {
    iso_day(day).get(..8).and_then(|month| parse_iso_day(&format!("{month}01"))).unwrap_or(day)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Fri, 24 May 2013 00:00:00 GMT, the moment of the examples in the AWS documentation.
    const EXAMPLE_MS: u64 = 1_369_353_600_000;

    #[test]
    fn days_are_written_and_read_and_belong_to_their_month() {
        let leap_day = parse_iso_day("2028-02-29").unwrap();
        assert_eq!(iso_day(first_day_of_month(leap_day)), "2028-02-01");
        assert_eq!(first_day_of_month(leap_day + 1), leap_day + 1);
        assert_eq!(["2027-02-29", "2027-2-1", "20270201", ""].map(parse_iso_day), [None; 4]);
    }

    #[test]
    fn known_moments_are_written_and_read() {
        assert_eq!(amz_date(EXAMPLE_MS), "20130524T000000Z");
        assert_eq!(http_date(EXAMPLE_MS), "Fri, 24 May 2013 00:00:00 GMT");
        assert_eq!(iso8601(EXAMPLE_MS + 7), "2013-05-24T00:00:00.007Z");
        assert_eq!(iso8601(0), "1970-01-01T00:00:00.000Z");
        assert_eq!(iso8601(951_782_400_000), "2000-02-29T00:00:00.000Z");
        assert_eq!(parse_amz_date("20130524T000000Z"), Some(EXAMPLE_MS));
        for text in
            ["Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994"]
        {
            assert_eq!(parse_http_date(text), Some(784_111_777_000), "{text}");
        }
    }

    #[test]
    fn moments_that_do_not_exist_are_refused() {
        for text in ["20130230T000000Z", "20131301T000000Z", "20130101T240000Z", "20130101 000000Z", "", "é"]
        {
            assert_eq!(parse_amz_date(text), None, "{text}");
        }
        for text in ["", "Sun, 31 Feb 2013 00:00:00 GMT", "Sun, 06 Nov 1994 08:49:37 CET", "06 Nov 1994"] {
            assert_eq!(parse_http_date(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn what_is_written_reads_back(unix_ms in 0..=LAST_MS) {
            let whole = unix_ms / 1_000 * 1_000;
            prop_assert_eq!(parse_amz_date(&amz_date(unix_ms)), Some(whole));
            prop_assert_eq!(parse_http_date(&http_date(unix_ms)), Some(whole));
        }

        #[test]
        fn arbitrary_text_and_moments_never_panic(text in ".*", unix_ms: u64) {
            parse_amz_date(&text);
            parse_http_date(&text);
            iso8601(unix_ms);
            http_date(unix_ms);
        }
    }
}
