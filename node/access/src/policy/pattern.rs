//! The texts of a policy with their wildcards and policy variables, matched in linear time.
//!
//! A pattern is split at each `*` into runs. The first run must start the value and the last one end it; the
//! others are searched for in between.

use std::collections::{BTreeMap, BTreeSet};

use crate::policy::context::Context;
use crate::policy::key::ConditionKey;

/// The most characters of a run with a `?`. The search for such a run uses one bit of a `u64` for each
/// character. Runs without `?` may have any length.
const RUN_WITH_QUESTION_MARK_MAX: usize = u64::BITS as usize;
/// The most policy variables of a pattern. Each can have a value as long as a header.
const VARIABLES_MAX: usize = 16;

/// Which parts of a text are not literal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Syntax {
    pub(super) wildcards: Wildcards,
    pub(super) variables: Variables,
}

/// Whether `*` and `?` are wildcards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wildcards {
    On,
    Off,
}

/// Whether `${...}` is a policy variable: only in policies of the version `2012-10-17`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Variables {
    On,
    Off,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Piece {
    Text(String),
    Variable { key: ConditionKey, default: Option<String> },
    AnyChar,
    AnyText,
}

/// The text is not a valid pattern: a variable is unknown or not closed, there are too many variables, or a
/// run with `?` is too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BadPattern;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Pattern {
    pieces: Vec<Piece>,
    /// The runs of a pattern without variables, worked out once. `None` if it has variables.
    runs: Option<Vec<Run>>,
}

impl Pattern {
    pub(super) fn parse(text: &str, syntax: Syntax) -> Result<Self, BadPattern> {
        let mut pieces = Vec::new();
        let mut literal = String::new();
        let mut rest = text;
        while let Some(char) = rest.chars().next() {
            if syntax.variables == Variables::On
                && let Some(open) = rest.strip_prefix("${")
            {
                let (inner, after) = open.split_once('}').ok_or(BadPattern)?;
                rest = after;
                match inner {
                    "*" | "?" | "$" => literal.push_str(inner),
                    _ => {
                        flush(&mut literal, &mut pieces);
                        pieces.push(variable(inner)?);
                    }
                }
                continue;
            }
            rest = &rest[char.len_utf8()..];
            let special = match char {
                '*' if syntax.wildcards == Wildcards::On => Piece::AnyText,
                '?' if syntax.wildcards == Wildcards::On => Piece::AnyChar,
                _ => {
                    literal.push(char);
                    continue;
                }
            };
            flush(&mut literal, &mut pieces);
            // Several `*` in a row mean the same as one.
            if special != Piece::AnyText || pieces.last() != Some(&Piece::AnyText) {
                pieces.push(special);
            }
        }
        flush(&mut literal, &mut pieces);
        let mut pattern = Self { pieces, runs: None };
        let is_variable = |piece: &&Piece| matches!(piece, Piece::Variable { .. });
        let variables = pattern.pieces.iter().filter(is_variable).count();
        if variables == 0 {
            pattern.runs = pattern.resolve(&Context::default());
        }
        let bounded = variables <= VARIABLES_MAX && pattern.searches_are_bounded();
        if bounded { Ok(pattern) } else { Err(BadPattern) }
    }

    fn searches_are_bounded(&self) -> bool {
        self.pieces.split(|piece| *piece == Piece::AnyText).all(|run| {
            let chars = |piece: &Piece| match piece {
                Piece::Text(text) => text.chars().count(),
                _ => 1,
            };
            !run.contains(&Piece::AnyChar)
                || run.iter().map(chars).sum::<usize>() <= RUN_WITH_QUESTION_MARK_MAX
        })
    }

    /// Whether only one text matches, whatever the request: there are no wildcards and no variables.
    pub(super) fn is_fixed(&self) -> bool {
        self.pieces.iter().all(|piece| matches!(piece, Piece::Text(_)))
    }

    /// Whether only one text matches, whatever the request, and it is not empty.
    pub(super) fn is_fixed_and_not_empty(&self) -> bool {
        self.is_fixed() && !self.pieces.is_empty()
    }

    /// The condition key of a variable in the pattern, if no request has that key here. The pattern then
    /// matches nothing.
    pub(super) fn unavailable_variable(&self) -> Option<&ConditionKey> {
        self.pieces.iter().find_map(|piece| match piece {
            Piece::Variable { key, default: None } if !key.is_ever_set() => Some(key),
            _ => None,
        })
    }

    /// Whether the value matches. A pattern matches nothing if the request has no value for one of its
    /// variables.
    pub(super) fn matches(&self, value: &str, context: &Context) -> bool {
        match &self.runs {
            Some(runs) => runs_match(runs, value),
            None => self.resolve(context).is_some_and(|runs| runs_match(&runs, value)),
        }
    }

    /// The text before the first wildcard, or before a variable that has no value.
    pub(super) fn start(&self, context: &Context) -> String {
        let texts = self.pieces.iter().map_while(|piece| match piece {
            Piece::Text(text) => Some(text.as_str()),
            Piece::Variable { key, default } => context.variable(key).or(default.as_deref()),
            Piece::AnyChar | Piece::AnyText => None,
        });
        texts.collect()
    }

    /// The pattern with a `*` for each variable, which matches whatever it matches for any request.
    pub(super) fn for_any_request(&self) -> Self {
        let widen =
            |piece: &Piece| if let Piece::Variable { .. } = piece { Piece::AnyText } else { piece.clone() };
        let pattern = Self { pieces: self.pieces.iter().map(widen).collect(), runs: None };
        Self { runs: pattern.resolve(&Context::default()), ..pattern }
    }

    /// For each way in which a match can begin with `start`, a text that completes it. Wildcards become `filler`.
    pub(super) fn completions(&self, start: &str, filler: char) -> Vec<String> {
        // `None` stands for any text, and `filler` for any character.
        let symbols: Vec<Option<char>> = self
            .pieces
            .iter()
            .flat_map(|piece| match piece {
                Piece::Text(text) => text.chars().map(Some).collect(),
                Piece::AnyChar => vec![Some(filler)],
                Piece::AnyText | Piece::Variable { .. } => vec![None],
            })
            .collect();
        let reached =
            |at: usize| at..=at + symbols[at..].iter().take_while(|symbol| symbol.is_none()).count();
        let mut positions = BTreeSet::from_iter(reached(0));
        for letter in start.chars() {
            let next = |at: usize| match symbols.get(at)? {
                None => Some(at),
                Some(symbol) => [letter, filler].contains(symbol).then_some(at + 1),
            };
            positions = positions.into_iter().filter_map(next).flat_map(reached).collect();
        }
        positions
            .into_iter()
            .map(|at| symbols[at..].iter().map(|symbol| symbol.unwrap_or(filler)).collect())
            .collect()
    }

    /// Whether the value is this text, ignoring the case of letters. Wildcards are not supported.
    pub(super) fn matches_ignoring_case(&self, value: &str, context: &Context) -> bool {
        let resolved = match &self.runs {
            Some(_) => None,
            None => self.resolve(context),
        };
        let Some(runs) = self.runs.as_ref().or(resolved.as_ref()) else { return false };
        let text = runs.iter().flat_map(|run| &run.parts).flatten();
        text.flat_map(|text| folded(text)).eq(folded(value))
    }

    /// The runs of the pattern, with the values of variables filled in. A `*` or `?` in such a value is an
    /// ordinary character. `None` if a variable has no value.
    fn resolve(&self, context: &Context) -> Option<Vec<Run>> {
        let mut runs = vec![Run::default()];
        for piece in &self.pieces {
            let text = match piece {
                Piece::AnyText => {
                    runs.push(Run::default());
                    continue;
                }
                Piece::AnyChar => None,
                Piece::Text(text) => Some(text.as_str()),
                Piece::Variable { key, default } => Some(context.variable(key).or(default.as_deref())?),
            };
            if let Some(run) = runs.last_mut() {
                run.push(text);
            }
        }
        Some(runs)
    }
}

/// The characters of a text in lower case. Greek has two lower-case forms of sigma; `ς` at the end of words
/// counts as `σ`.
fn folded(text: &str) -> impl Iterator<Item = char> {
    text.chars().flat_map(char::to_lowercase).map(|char| if char == 'ς' { 'σ' } else { char })
}

fn flush(literal: &mut String, pieces: &mut Vec<Piece>) {
    if !literal.is_empty() {
        pieces.push(Piece::Text(std::mem::take(literal)));
    }
}

/// Parses what is between the braces of a variable: `key` or `key, 'default'`.
fn variable(inner: &str) -> Result<Piece, BadPattern> {
    let (name, default) = match inner.split_once(',') {
        None => (inner, None),
        Some((name, default)) => {
            let default = default.trim().strip_prefix('\'').and_then(|open| open.strip_suffix('\''));
            (name, Some(default.ok_or(BadPattern)?.to_owned()))
        }
    };
    let key = ConditionKey::known(name.trim()).ok_or(BadPattern)?;
    Ok(Piece::Variable { key, default })
}

/// The part of a pattern between two `*`: texts, and `None` for each `?`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Run {
    parts: Vec<Option<String>>,
}

impl Run {
    fn push(&mut self, text: Option<&str>) {
        match (self.parts.last_mut(), text) {
            (Some(Some(last)), Some(text)) => last.push_str(text),
            _ => self.parts.push(text.map(str::to_owned)),
        }
    }

    /// What follows the run in a value that starts with it; `None` if the value does not.
    fn strip_from_start<'a>(&self, value: &'a str) -> Option<&'a str> {
        self.parts.iter().try_fold(value, |rest, part| match part {
            Some(text) => rest.strip_prefix(text.as_str()),
            None => rest.chars().next().and_then(|char| rest.get(char.len_utf8()..)),
        })
    }

    /// What precedes the run in a value that ends with it; `None` if the value does not.
    fn strip_from_end<'a>(&self, value: &'a str) -> Option<&'a str> {
        self.parts.iter().rev().try_fold(value, |rest, part| match part {
            Some(text) => rest.strip_suffix(text.as_str()),
            None => {
                let last = rest.chars().next_back()?;
                rest.get(..rest.len() - last.len_utf8())
            }
        })
    }

    /// What follows the first occurrence of the run in the value; `None` if there is none.
    fn strip_first<'a>(&self, value: &'a str) -> Option<&'a str> {
        match self.parts.as_slice() {
            [] => Some(value),
            [Some(text)] => value.find(text.as_str()).and_then(|at| value.get(at + text.len()..)),
            _ => match Places::of(&self.parts) {
                Some(places) => places.strip_first(value),
                // The values of variables made the run too long for `Places`, so it is compared at each place
                // in turn. This is affordable, because the run must fit into the value, and compared values
                // are short.
                None if self.min_len() > value.len() => None,
                None => value
                    .char_indices()
                    .map(|(at, _)| at)
                    .find_map(|at| value.get(at..).and_then(|rest| self.strip_from_start(rest))),
            },
        }
    }

    /// The length in bytes of the shortest text that the run matches.
    fn min_len(&self) -> usize {
        self.parts.iter().map(|part| part.as_ref().map_or(1, String::len)).sum()
    }
}

/// For each character, the places in a run where it may stand, as the bits of a `u64`. With them, a search
/// compares a character of the value with all places at once ("shift-and": Baeza-Yates and Gonnet, "A new
/// approach to text searching", 1992).
struct Places {
    /// The places of `?`, where any character may stand.
    of_any: u64,
    of: BTreeMap<char, u64>,
    last: u64,
}

impl Places {
    /// `None` if the run is empty or has more than 64 characters.
    fn of(parts: &[Option<String>]) -> Option<Self> {
        let (mut of_any, mut of) = (0, BTreeMap::new());
        let (mut last, mut next) = (0, 1_u64);
        for part in parts {
            for char in part.as_ref().map_or("?", String::as_str).chars() {
                match part {
                    Some(_) => *of.entry(char).or_default() |= next,
                    None => of_any |= next,
                }
                // The 64th character shifts the bit out of `next`. If there is one more, `last` becomes 0
                // too.
                (last, next) = (next, next << 1);
            }
        }
        (last != 0).then_some(Self { of_any, of, last })
    }

    /// What follows the first occurrence of the run in the value; `None` if there is none.
    fn strip_first<'a>(&self, value: &'a str) -> Option<&'a str> {
        // Bit n is set if the value up to here ends with the first n + 1 characters of the run.
        let mut ends = 0_u64;
        for (at, char) in value.char_indices() {
            ends = (ends << 1 | 1) & (self.of_any | self.of.get(&char).copied().unwrap_or(0));
            if ends & self.last != 0 {
                return value.get(at + char.len_utf8()..);
            }
        }
        None
    }
}

/// Whether the value starts with the first run and ends with the last, and has the others in between, in
/// order. Each is taken where it first occurs. That leaves the most text for those after it, so no other
/// place need be tried.
fn runs_match(runs: &[Run], value: &str) -> bool {
    let (first, rest) = match runs.split_first() {
        Some((first, rest)) => (first, rest),
        None => return value.is_empty(),
    };
    let Some(after_first) = first.strip_from_start(value) else { return false };
    let Some((last, middle)) = rest.split_last() else { return after_first.is_empty() };
    let Some(between) = last.strip_from_end(after_first) else { return false };
    middle.iter().try_fold(between, |rest, run| run.strip_first(rest)).is_some()
}

#[cfg(test)]
#[path = "pattern_tests.rs"]
mod tests;
