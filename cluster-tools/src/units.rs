//! Sizes and durations with their units, as people read and write them.

use std::fmt::Display;
use std::time::Duration;

use mucura_types::units::{SizeUnits, UnitError, parse_duration, parse_duration_in};

/// Writes a size with three significant digits, such as `1.50 KiB`.
pub(crate) fn bytes(count: u64) -> String {
    SizeUnits::Binary.format(count)
}

/// Parses a duration as whole minutes. The unit is required, because the option's name does not give it.
pub(crate) fn parse_minutes(text: &str) -> Result<u32, UnitError> {
    parse_duration(text)?;
    parse_minutes_or_number(text)
}

pub(crate) fn parse_minutes_or_number(text: &str) -> Result<u32, UnitError> {
    parse_duration_in(text, Duration::from_secs(60))
}

/// Parses a lifetime, such as `30d`, as seconds. The unit is required.
pub(crate) fn parse_lifetime(text: &str) -> Result<u64, UnitError> {
    Ok(parse_duration(text)?.as_secs())
}

pub(crate) fn parse_days(text: &str) -> Result<u32, UnitError> {
    parse_duration_in(text, Duration::from_secs(86_400))
}

pub(crate) fn parse_seconds(text: &str) -> Result<u32, UnitError> {
    parse_duration_in(text, Duration::from_secs(1))
}

/// Writes a number with its noun, such as `1 node` or `3 nodes`.
pub(crate) fn counted<T: Display>(count: T, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

/// Writes a duration in milliseconds or seconds, such as `5.00 ms`.
pub(crate) fn duration(value: Duration) -> String {
    let ms = value.as_secs_f64() * 1000.0;
    match ms {
        ..9.995 => format!("{ms:.2} ms"),
        ..999.5 => format!("{ms:.0} ms"),
        _ => format!("{:.2} s", ms / 1000.0),
    }
}

/// Writes a duration of seconds with its two largest units at most, as one of days needs no seconds.
pub(crate) fn time_span(seconds: u64) -> String {
    let (minutes, hours) = (seconds / 60, seconds / 3600);
    match seconds {
        ..60 => format!("{seconds} s"),
        60..3600 => format!("{minutes} min"),
        3600..86_400 => format!("{hours} h {} min", minutes % 60),
        _ => format!("{} d {} h", hours / 24, hours % 24),
    }
}

/// How much of something is used, as a bar and in percent.
pub(crate) fn bar(used: u64, total: u64) -> String {
    const CHARACTERS: u64 = 12;
    if total == 0 {
        return "-".to_owned();
    }
    let part = |of: u64| u64::try_from(u128::from(used) * u128::from(of) / u128::from(total)).unwrap_or(of);
    let cells: String = (0..CHARACTERS).map(|cell| if cell < part(CHARACTERS) { '#' } else { '.' }).collect();
    format!("[{cells}] {:>3} %", part(100))
}

/// Converts a count for display and for rates. The result is exact up to 2^53.
#[allow(clippy::cast_precision_loss)]
pub(crate) fn to_f64(count: u64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_shown_with_three_digits() {
        for (count, expected) in [
            (0, "0 B"),
            (1023, "1023 B"),
            (1536, "1.50 KiB"),
            (10 << 20, "10.0 MiB"),
            (1023 << 20, "1.00 GiB"),
            (u64::MAX, "16384 PiB"),
        ] {
            assert_eq!(bytes(count), expected);
        }
    }

    #[test]
    fn time_spans_have_units_that_suit_them() {
        assert_eq!([59, 3599, 7260].map(time_span), ["59 s", "59 min", "2 h 1 min"]);
    }

    #[test]
    fn time_spans_are_read_as_people_write_them() {
        assert_eq!(["90min", "2 h", " 1d "].map(parse_minutes), [Ok(90), Ok(120), Ok(1440)]);
        for text in ["", "5", "h", "90s", "-1h", "9999999d"] {
            assert!(parse_minutes(text).is_err(), "{text}");
        }
    }
}
