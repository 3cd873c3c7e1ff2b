//! Reads text files as editors save them, and makes users' text safe to show.

use std::borrow::Cow;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// A file that is not text in a supported encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not valid {encoding}; save the file as UTF-8")]
pub struct NotText {
    line: usize,
    encoding: &'static str,
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, as Windows PowerShell writes it. Every line of the result ends
/// with `\n` alone. Byte order marks are dropped from the start of each line, where joining files leaves them.
///
/// # Errors
/// [`NotText`].
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => decode_utf16(rest, u16::from_le_bytes)?,
        [0xfe, 0xff, rest @ ..] => decode_utf16(rest, u16::from_be_bytes)?,
        _ => String::from_utf8(bytes.to_vec()).map_err(|error| {
            let valid = bytes.iter().take(error.utf8_error().valid_up_to());
            NotText { line: valid.filter(|byte| **byte == b'\n').count() + 1, encoding: "UTF-8" }
        })?,
    };
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    Ok(text.split_inclusive('\n').map(|line| line.trim_start_matches(BYTE_ORDER_MARK)).collect())
}

fn decode_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, NotText> {
    let (pairs, rest) = bytes.as_chunks();
    let mut text = String::new();
    let letters = char::decode_utf16(pairs.iter().copied().map(unit)).map(Result::ok);
    for letter in letters.chain(rest.iter().map(|_| None)) {
        let letter =
            letter.ok_or_else(|| NotText { line: text.matches('\n').count() + 1, encoding: "UTF-16" })?;
        text.push(letter);
    }
    Ok(text)
}

/// Whether a terminal or a viewer acts on this character instead of showing it: control characters, line separators,
/// and the marks that change the direction of text.
fn is_active(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Writes an error and its causes on one line. A cause that the message before it already quotes is left out.
pub fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    for cause in std::iter::successors(error.source(), |cause| cause.source()) {
        let cause = cause.to_string();
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Escapes everything that could move the cursor, begin a line or reorder text, as in `\n` and `\u{1b}`.
pub fn escape(text: &str) -> Cow<'_, str> {
    replace(text, is_active, |letter| letter.escape_default().to_string())
}

/// Like [`escape`], but for text of several lines, whose line breaks stay.
pub fn escape_lines(text: &str) -> Cow<'_, str> {
    replace(text, |letter| letter != '\n' && is_active(letter), |letter| letter.escape_default().to_string())
}

/// Escapes the same characters in serialised JSON. Its meaning does not change.
pub fn escape_json(json: &str) -> Cow<'_, str> {
    // A serialiser has escaped those below the space inside strings, and outside they are layout.
    replace(
        json,
        |letter| letter > ' ' && is_active(letter),
        |letter| format!("\\u{:04x}", u32::from(letter)),
    )
}

fn replace(text: &str, is_replaced: fn(char) -> bool, escaped: fn(char) -> String) -> Cow<'_, str> {
    if !text.contains(is_replaced) {
        return Cow::Borrowed(text);
    }
    let mut result = String::with_capacity(text.len());
    for letter in text.chars() {
        if is_replaced(letter) {
            result.push_str(&escaped(letter));
        } else {
            result.push(letter);
        }
    }
    Cow::Owned(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_of_an_error_is_written_once() {
        #[derive(Debug, thiserror::Error)]
        #[error("{0}")]
        struct Layer(&'static str, #[source] Option<Box<Layer>>);

        let cause = Layer("permission denied", None);
        let quoting = Layer("read /a: permission denied", Some(Box::new(cause)));
        let outer = Layer("start the node", Some(Box::new(quoting)));
        assert_eq!(error_chain(&outer), "start the node: read /a: permission denied");
    }

    #[test]
    fn a_file_reads_the_same_however_it_was_saved() {
        let utf16 = |unit: fn(u16) -> [u8; 2]| "\u{feff}é\r\n北\r\n".encode_utf16().flat_map(unit).collect();
        let files: [Vec<u8>; 6] = [
            "é\n北\n".into(),
            "é\r\n北\r\n".into(),
            "é\r北\r".into(),
            "\u{feff}é\n\u{feff}北\n".into(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ];
        for file in files {
            assert_eq!(decode(&file).as_deref(), Ok("é\n北\n"), "{file:?}");
        }
        assert_eq!(decode(b"a\nZo\xe9\n"), Err(NotText { line: 2, encoding: "UTF-8" }));
        assert_eq!(decode(b"\xff\xfe\n\0a"), Err(NotText { line: 2, encoding: "UTF-16" }));
    }

    #[test]
    fn only_characters_that_act_on_a_terminal_are_escaped() {
        let key = "é北 a\u{1b}[2J\u{7}\r\n\u{9b}\u{202e}\\";
        assert_eq!(escape(key), r"é北 a\u{1b}[2J\u{7}\r\n\u{9b}\u{202e}\");
        assert_eq!(escape_lines("a\u{1b}\nb"), "a\\u{1b}\nb");
        assert_eq!(escape_json("[\"é\u{7f}\u{9b}\u{202e}\"]\n"), "[\"é\\u007f\\u009b\\u202e\"]\n");
    }
}
