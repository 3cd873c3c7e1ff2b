//! Finds the secrets of links and visits in a text, so that a link can be revoked by its URL and no log shows one.

use std::ops::Range;

use serde_json::Value;

/// The number of characters in the secret of a link. The token of a visit is longer.
const SECRET_CHARS: usize = 22;
/// What comes before a secret, also in a URL that a mail filter has wrapped into another.
const MARKS: [&str; 6] = ["/link/", "/visit/", "%2Flink%2F", "%2flink%2f", "%2Fvisit%2F", "%2fvisit%2f"];
const HIDDEN: &str = "(secret)";

fn is_of_secret(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_')
}

/// Where the first secret in a text is.
pub(crate) fn find_secret(text: &str) -> Option<Range<usize>> {
    let start_at = |at: usize| {
        Some(at + MARKS.iter().find(|mark| text.get(at..).is_some_and(|rest| rest.starts_with(*mark)))?.len())
    };
    let candidate = |start: usize| {
        let rest = text.get(start..)?;
        let len = rest.find(|letter| !is_of_secret(letter)).unwrap_or(rest.len());
        let token_len =
            rest.find(|letter| !is_of_secret(letter) && !matches!(letter, '.' | '~')).unwrap_or(rest.len());
        let is_token = rest.get(..token_len)?.contains('~');
        (is_token || len >= SECRET_CHARS).then(|| start..start + if is_token { token_len } else { len })
    };
    text.match_indices(['/', '%']).find_map(|(at, _)| candidate(start_at(at)?))
}

/// The text without the secrets of links and visits.
pub fn redact(mut text: &str) -> String {
    let mut redacted = String::new();
    while let Some(secret) = find_secret(text) {
        redacted.extend([text.get(..secret.start).unwrap_or_default(), HIDDEN]);
        text = text.get(secret.end..).unwrap_or_default();
    }
    redacted + text
}

/// Redacts all texts in a request or in a record of an audit log, and a secret that was given in place of an ID.
pub fn redact_json(value: Value) -> Value {
    let field = |(name, value): (String, Value)| match value.as_str().map(str::trim) {
        Some(id) if name == "id" && id.len() == SECRET_CHARS && id.chars().all(is_of_secret) => {
            (name, HIDDEN.into())
        }
        _ => (redact(&name), redact_json(value)),
    };
    match value {
        Value::String(text) => redact(&text).into(),
        Value::Array(items) => items.into_iter().map(redact_json).collect(),
        Value::Object(fields) => fields.into_iter().map(field).collect(),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_redacted_wherever_a_url_stands_and_other_paths_stay() {
        for (text, expected) in [
            ("https://c.org/link/AAAAAAAAAA-_AAAAAAAAAA/a.pdf", "https://c.org/link/(secret)/a.pdf"),
            ("see <c.org/link/AAAAAAAAAAAAAAAAAAAAAA>.", "see <c.org/link/(secret)>."),
            ("?url=c.org%2Flink%2FAAAAAAAAAAAAAAAAAAAAAA%2F", "?url=c.org%2Flink%2F(secret)%2F"),
            ("/visit/a.b~c/é /link/AAAAAAAAAAAAAAAAAAAAAA", "/visit/(secret)/é /link/(secret)"),
            ("runs/link/2026/visit/é", "runs/link/2026/visit/é"),
        ] {
            assert_eq!(redact(text), expected);
        }
        let typed =
            serde_json::json!({ "request": { "id": " AAAAAAAAAAAAAAAAAAAAAA" }, "id": "7be35a689f2c" });
        assert_eq!(
            redact_json(typed),
            serde_json::json!({ "request": { "id": HIDDEN }, "id": "7be35a689f2c" })
        );
    }
}
