//! Explains an error in the visitor's language. The web application uses the same table, and the same rules.

use std::sync::LazyLock;

use mucura_admin_api::Refusal;
use serde::Deserialize;

#[derive(Deserialize)]
struct Explanation {
    /// Parts of the English messages that it explains. What stands for `{}` in one of them is put into the text.
    #[serde(default)]
    messages: Vec<String>,
    /// The error codes and HTTP statuses that it explains, if no message fits.
    #[serde(default)]
    codes: Vec<String>,
    /// English, French and Chinese.
    text: [String; 3],
}

static EXPLANATIONS: LazyLock<Vec<Explanation>> =
    LazyLock::new(|| serde_json::from_str(include_str!("../web/src/text/errors.json")).unwrap_or_default());

fn value_in<'a>(message: &'a str, part: &str) -> Option<&'a str> {
    let (before, after) = part.split_once("{}").unwrap_or((part, ""));
    let rest = message.split_once(before)?.1;
    if after.is_empty() { Some(rest) } else { Some(rest.split_once(after)?.0) }
}

/// What has happened and what to do, in English, French and Chinese.
pub(crate) fn explain(error: &Refusal) -> [String; 3] {
    let by_message = EXPLANATIONS.iter().find_map(|known| {
        Some((known, known.messages.iter().find_map(|part| value_in(&error.message, part))?))
    });
    let by_code =
        |code: &str| Some((EXPLANATIONS.iter().find(|known| known.codes.iter().any(|it| it == code))?, ""));
    match by_message
        .or_else(|| by_code(&error.code.to_string()))
        .or_else(|| by_code(error.code.status().as_str()))
    {
        Some((known, value)) => known.text.each_ref().map(|text| text.replace("{}", value)),
        None => std::array::from_fn(|_| error.message.clone()),
    }
}
