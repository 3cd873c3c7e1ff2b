//! Chooses the language of a page: English, French or Chinese.

use http::header;

use crate::visit::Visit;

/// The web application sets these cookies too.
pub(crate) const LANGUAGE_COOKIE: &str = "mucura-language";
const THEME_COOKIE: &str = "mucura-theme";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Language {
    English,
    French,
    Chinese,
}

impl Language {
    pub(crate) const ALL: [Self; 3] = [Self::English, Self::French, Self::Chinese];

    /// Reads a tag such as `fr` or `zh-CN`.
    pub(crate) fn of_tag(tag: &str) -> Option<Self> {
        let primary = tag.trim().split(['-', ';']).next()?;
        Self::ALL.into_iter().find(|language| language.tag().eq_ignore_ascii_case(primary))
    }

    pub(crate) fn tag(self) -> &'static str {
        self.choose("en", "fr", "zh")
    }

    pub(crate) fn own_name(self) -> &'static str {
        self.choose("English", "Français", "中文")
    }

    fn choose<T>(self, english: T, french: T, chinese: T) -> T {
        match self {
            Self::English => english,
            Self::French => french,
            Self::Chinese => chinese,
        }
    }
}

impl Visit {
    /// The language that the person has chosen, or else the first of the browser's that the console has.
    pub(crate) fn language(&self) -> Language {
        let chosen = self.query("lang").or_else(|| self.named_cookie(LANGUAGE_COOKIE));
        let accepted = self.header(header::ACCEPT_LANGUAGE).unwrap_or_default().split(',');
        chosen.as_deref().into_iter().chain(accepted).find_map(Language::of_tag).unwrap_or(Language::English)
    }

    /// Returns the text in the language of this request.
    pub(crate) fn say<T>(&self, english: T, french: T, chinese: T) -> T {
        self.language().choose(english, french, chinese)
    }

    /// `None` if the page follows the setting of the system.
    pub(crate) fn theme(&self) -> Option<String> {
        self.named_cookie(THEME_COOKIE).filter(|theme| ["light", "dark"].contains(&theme.as_str()))
    }
}
