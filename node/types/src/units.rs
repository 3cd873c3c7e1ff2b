//! Parses sizes, durations, times and switches as people type them, and writes sizes.

use std::time::Duration;

/// Why a value cannot be read. The message shows the forms that can.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnitError {
    #[error("{0:?} is not a size, such as 4096, 64KiB, 1.5TiB or 16TB")]
    NotASize(String),
    #[error("{0:?} is not a duration, such as 45s, 90min, 2h30m or 1d")]
    NotADuration(String),
    #[error("{0:?} is not a time, such as 2027-03-01, \"2027-03-01 14:30\" or 2027-03-01T14:30+01:00")]
    NotATime(String),
    #[error("{0:?} is too large")]
    TooLarge(String),
    #[error("{text:?} is not a multiple of {}", humantime::format_duration(*unit))]
    NotAMultiple { text: String, unit: Duration },
}

/// Parses a number of bytes. `KiB` and a single letter such as `K` are powers of 1024. `kB` and `TB` are powers of 1000,
/// as on the label of a disk.
///
/// # Errors
/// `NotASize`, `TooLarge`.
pub fn parse_size(text: &str) -> Result<u64, UnitError> {
    let plain = without_odd_spaces(text);
    let config = parse_size::Config::new();
    let config = if plain.ends_with(['b', 'B']) { config } else { config.with_binary() };
    config.parse_size(&plain).map_err(|error| match error {
        parse_size::Error::PosOverflow => UnitError::TooLarge(text.to_owned()),
        _ => UnitError::NotASize(text.to_owned()),
    })
}

/// Whether sizes are written in powers of 1024 or of 1000.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SizeUnits {
    Binary,
    Decimal,
}

impl SizeUnits {
    /// The units in which this limit was probably typed, so that `500GB` does not come back as `466 GiB`.
    pub fn of(limit: u64) -> Self {
        if limit.is_multiple_of(1000) && !limit.is_multiple_of(1 << 20) {
            Self::Decimal
        } else {
            Self::Binary
        }
    }

    /// Writes a size with three significant digits, such as `1.50 KiB`.
    #[allow(clippy::cast_precision_loss, reason = "three digits are shown")]
    pub fn format(self, bytes: u64) -> String {
        let (base, units) = match self {
            Self::Binary => (1024.0, ["KiB", "MiB", "GiB", "TiB", "PiB"]),
            Self::Decimal => (1000.0, ["kB", "MB", "GB", "TB", "PB"]),
        };
        let (mut value, mut unit) = (bytes as f64 / base, units[0]);
        if value < 1.0 {
            return format!("{bytes} B");
        }
        for next in &units[1..] {
            if value < 999.5 {
                break;
            }
            value /= base;
            unit = next;
        }
        let digits = if value < 9.995 { 2 } else { usize::from(value < 99.95) };
        format!("{value:.digits$} {unit}")
    }
}

/// Parses a duration with units. Case does not matter, so `90M` means minutes.
///
/// # Errors
/// `NotADuration`, `TooLarge`.
pub fn parse_duration(text: &str) -> Result<Duration, UnitError> {
    humantime::parse_duration(&without_odd_spaces(text).to_lowercase()).map_err(|error| match error {
        humantime::DurationError::NumberOverflow => UnitError::TooLarge(text.to_owned()),
        _ => UnitError::NotADuration(text.to_owned()),
    })
}

/// Parses a duration as a number of `unit`s. A number without a unit is taken as it is.
///
/// # Errors
/// `NotADuration`, `TooLarge`, `NotAMultiple`.
pub fn parse_duration_in<T: TryFrom<u128>>(text: &str, unit: Duration) -> Result<T, UnitError> {
    let count = match text.trim().parse::<u128>() {
        Ok(count) => count,
        Err(_) => match parse_duration(text)?.as_nanos() {
            nanos if nanos.is_multiple_of(unit.as_nanos()) => nanos / unit.as_nanos().max(1),
            _ => return Err(UnitError::NotAMultiple { text: text.to_owned(), unit }),
        },
    };
    T::try_from(count).map_err(|_| UnitError::TooLarge(text.to_owned()))
}

/// Parses a time such as `2027-03-01 14:30`, as milliseconds since 1970. It is in UTC unless it ends with an offset
/// such as `+01:00`. A day alone stands for its beginning.
pub fn parse_time(text: &str) -> Result<u64, UnitError> {
    let plain = without_odd_spaces(text).to_uppercase();
    let plain = plain.trim_end_matches("UTC").trim_end_matches('Z');
    let parse = || {
        let (day, rest) = plain.split_at_checked(10)?;
        let (clock, offset) = rest.split_at(rest.find(['+', '-']).unwrap_or(rest.len()));
        let clock = clock.trim_matches([' ', 'T']);
        let padding = match clock.len() {
            0 => "00:00:00",
            5 => ":00",
            _ => "",
        };
        let time = humantime::parse_rfc3339(&format!("{day}T{clock}{padding}Z")).ok()?;
        let ms = i64::try_from(time.duration_since(std::time::UNIX_EPOCH).ok()?.as_millis()).ok()?;
        u64::try_from(ms - offset_minutes(offset.trim())? * 60_000).ok()
    };
    parse().ok_or_else(|| UnitError::NotATime(text.to_owned()))
}

/// Parses `+01:00`, `-0530` or `+08`; an empty text is UTC.
fn offset_minutes(text: &str) -> Option<i64> {
    let Some((sign, digits)) = text.split_at_checked(1) else { return Some(0) };
    let number: u16 = format!("{:0<4}", digits.replace(':', ""))
        .parse()
        .ok()
        .filter(|number| digits.len() >= 2 && *number <= 1400)?;
    Some(i64::from(number / 100 * 60 + number % 100) * if sign == "-" { -1 } else { 1 })
}

/// Parses `on`, `true`, `yes` or `1`, and their opposites.
pub fn parse_switch(text: &str) -> Option<bool> {
    match text.trim().to_lowercase().as_str() {
        "on" | "true" | "yes" | "1" => Some(true),
        "off" | "false" | "no" | "0" => Some(false),
        _ => None,
    }
}

/// Text that is copied from a document often has a no-break space before its unit.
fn without_odd_spaces(text: &str) -> String {
    text.trim().replace(char::is_whitespace, " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_people_type_them() {
        const MIDNIGHT_MS: u64 = 1_803_859_200_000;
        for (text, minutes) in [
            ("2027-03-01", 0),
            (" 2027-03-01 14:30 ", 870),
            ("2027-03-01t14:30:00z", 870),
            ("2027-03-01 14:30 UTC", 870),
            ("2027-03-01T14:30+01:00", 810),
            ("2027-03-01 14:30 +08", 390),
            ("2027-03-01T14:30:00-0530", 1200),
        ] {
            assert_eq!(parse_time(text), Ok(MIDNIGHT_MS + minutes * 60_000), "{text}");
        }
        for text in
            ["", "yesterday", "01/03/2027", "2027-02-30", "2027-03-01 25:00", "2027-03-01+99", "2027-03-0é"]
        {
            assert_eq!(parse_time(text), Err(UnitError::NotATime(text.to_owned())));
        }
    }

    #[test]
    fn a_limit_is_shown_in_the_units_in_which_it_was_typed() {
        for (typed, shown) in
            [("500GB", "500 GB"), ("10MiB", "10.0 MiB"), ("1000GiB", "0.98 TiB"), ("0", "0 B")]
        {
            let bytes = parse_size(typed).unwrap();
            assert_eq!(SizeUnits::of(bytes).format(bytes), shown);
        }
    }

    #[test]
    fn sizes_are_read_as_people_type_them() {
        for (text, bytes) in [
            ("0", 0),
            ("4096", 4096),
            ("512 B", 512),
            ("64KiB", 64 << 10),
            (" 1 gib ", 1 << 30),
            ("5m", 5 << 20),
            ("2T", 2 << 40),
            ("1.5TiB", 3 << 39),
            ("16TB", 16_000_000_000_000),
            ("16\u{a0}TB", 16_000_000_000_000),
        ] {
            assert_eq!(parse_size(text), Ok(bytes), "{text}");
        }
        for text in ["", "KiB", "1 parsec", "-1", "1,5TiB"] {
            assert_eq!(parse_size(text), Err(UnitError::NotASize(text.to_owned())));
        }
        assert!(matches!(parse_size("99999999999TiB"), Err(UnitError::TooLarge(_))));
    }

    #[test]
    fn durations_are_read_as_people_type_them() {
        let minutes = |text| parse_duration_in::<u32>(text, Duration::from_secs(60));
        for (text, expected) in [
            ("90", 90),
            ("90m", 90),
            ("90min", 90),
            ("90M", 90),
            ("2 h", 120),
            ("1.5h", 90),
            ("2h30m", 150),
            ("2 h 1 min", 121),
            (" 1d ", 1440),
            ("2 weeks", 20_160),
        ] {
            assert_eq!(minutes(text), Ok(expected), "{text}");
        }
        for text in ["", "h", "-1h", "soon"] {
            assert_eq!(minutes(text), Err(UnitError::NotADuration(text.to_owned())));
        }
        assert!(matches!(minutes("9999999d"), Err(UnitError::TooLarge(_))));
        assert_eq!(minutes("90s").unwrap_err().to_string(), "\"90s\" is not a multiple of 1m");
    }
}
