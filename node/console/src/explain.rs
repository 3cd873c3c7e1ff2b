//! Explains an error in the visitor's language. The web application uses the same table, and the same rules.

use std::sync::LazyLock;

use mucura_admin_api::Refusal;
use serde::Deserialize;

#[derive(Deserialize)]
struct Explanation {
    /// The reasons that it explains. Their value stands for `{}` in the text.
    #[serde(default)]
    reasons: Vec<String>,
    /// The error codes and HTTP statuses that it explains, if no reason fits.
    #[serde(default)]
    codes: Vec<String>,
    /// English, French and Chinese.
    text: [String; 3],
}

static EXPLANATIONS: LazyLock<Vec<Explanation>> =
    LazyLock::new(|| serde_json::from_str(include_str!("../web/src/text/errors.json")).unwrap_or_default());

/// What has happened and what to do, in English, French and Chinese.
pub(crate) fn explain(error: &Refusal) -> [String; 3] {
    let (status, value) = (error.code.status(), error.reason_value.as_deref().unwrap_or_default());
    let mut names = error.reason.as_deref().into_iter().chain([error.code.as_str(), status.as_str()]);
    let explains = |known: &Explanation, name| known.reasons.iter().chain(&known.codes).any(|it| it == name);
    match names.find_map(|name| EXPLANATIONS.iter().find(|known| explains(known, name))) {
        Some(known) => known.text.each_ref().map(|text| text.replace("{}", value)),
        None => std::array::from_fn(|_| error.message.clone()),
    }
}
