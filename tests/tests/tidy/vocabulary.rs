//! Docs and user-visible messages use the standard terms of the field, not private words.
//!
//! Released names are exempt: they stand in backticks, in a command, or are identifiers such as `stripes_at_risk`.

use regex::Regex;

use crate::code;
use crate::tree::Tree;

/// Each private word as a regular expression, and the term to use instead. For a word that also has an ordinary
/// sense, the expression matches only the phrases in which it has the private sense.
const PRIVATE_WORDS: [(&str, &str); 22] = [
    (
        r"background works?|(a|each|every|kinds? of) work|the works|the work (is|was|of|that)",
        "background job",
    ),
    (
        r"(long|typical|slow|cut) lines?|lines? (between|to (another|the other)|is cut|was cut|heals)",
        "WAN link",
    ),
    (
        r"(a|the|each|long|site) cuts? (between|of the|lasts|heals|would)|(after|during) (a|the|each) cut",
        "partition",
    ),
    (r"rows?", "metadata record"),
    (r"levels?", "format version"),
    (r"profiles?", "erasure code"),
    (r"authority|authorities", "CA"),
    (
        r"shar(e|es|ed|ing) (a |the )?buckets?|buckets? (is|are) shared|buckets that \w+ site shares",
        "replicate",
    ),
    (r"stripes? at risk|stripes? (is|are) at risk", "degraded chunk"),
    (r"emptied|emptying|empties|to empty (a|the) (drive|node)", "drain"),
    (r"mend(s|ed|ing)?", "repair"),
    (r"bears?", "tolerate"),
    (r"room", "free space"),
    (r"silent", "unreachable"),
    (r"set back", "rolled back"),
    (r"(take|takes|took|taken) over (the )?(changes|what)|changes .{0,12} taken over", "apply"),
    (r"seal(s|ed|ing)?", "encrypt"),
    (r"answer(s|ed|ing)?", "response, respond"),
    (r"rights", "permissions"),
    (r"refusals?", "error"),
    (r"on the books", "registered"),
    (r"closed words|rules of the house", "enums, repository checks"),
];

/// Phrases in which one of those words has its ordinary sense.
const ORDINARY: [&str; 8] = [
    r"certificate authorit(y|ies)",
    r"(log|top|high|low|directory|optimisation|opt|compression)[ -]levels?|levels? of (sub)?director(y|ies)",
    r"profile files?|(release|build|checked|named) profiles?",
    // A scope of OpenID Connect, and a section of the configuration of AWS clients.
    r#"email (and|#) profile|"profile #|profile = default"#,
    // Ceph's term, in the comparison with other systems.
    r"erasure code profile",
    r"in a row",
    // The rows of a table on a page, and of the matrix of an erasure code.
    r"(each|this|the first|the last|one|per|table|these|its) rows?|rows? (above|below)",
    r"(first k|parity) rows|rows? (p|from k)",
];

/// Text that is not prose: code, link targets, options, commands, and names with `_`, `.`, `/` or `-`.
const NOT_PROSE: &str = r"(?s)```.*?```|`[^`]*`|\]\([^)]*\)|\{[^{}]+\}|--[\w-]+|mucura(ctl|-chaos)? [a-z-]+( [a-z-]+)?|\w+([_./]\w+)+";

/// The section of the glossary that translates these words.
const GLOSSARY_OF_OLD_WORDS: &str = "## Words in the programs";

/// Says where a page or a message uses a private word.
pub(crate) fn standard_terms(tree: &Tree) -> Vec<String> {
    let regex = |pattern: &str| Regex::new(&format!(r"(?i)\b({pattern})\b")).unwrap();
    let words = PRIVATE_WORDS.map(|(pattern, term)| (regex(pattern), term));
    let (not_prose, ordinary) =
        (Regex::new(NOT_PROSE).unwrap(), Regex::new(&format!("(?i){}", ORDINARY.join("|"))).unwrap());
    let mut violations = Vec::new();
    for (path, text) in pages(tree).into_iter().chain(messages(tree)) {
        let prose = not_prose.replace_all(&text, "#").split_whitespace().collect::<Vec<_>>().join(" ");
        let prose = ordinary.replace_all(&prose, "#");
        for (word, term) in &words {
            for found in word.find_iter(&prose) {
                let start = prose.floor_char_boundary(found.start().saturating_sub(40));
                let context = &prose[start..prose.floor_char_boundary(found.end() + 30)];
                violations.push(format!("{path}: write \"{term}\" for \"{}\" in: {context}", found.as_str()));
            }
        }
    }
    violations
}

/// The documentation, the alerts, the dashboard and the descriptions of the drills.
fn pages(tree: &Tree) -> Vec<(String, String)> {
    let endings = [".md", "prometheus/alerts.yml", "grafana/mucura.json", "src/drills.toml"];
    let page = |(path, text): (&String, &String)| {
        let text = text.split(GLOSSARY_OF_OLD_WORDS).next().unwrap_or_default();
        let is_prose = |line: &&str| match path.rsplit('.').next() {
            Some("md") => !line.starts_with("    mucura"),
            Some("json") => ["\"title\"", "\"description\""].iter().any(|key| line.contains(key)),
            _ => true,
        };
        (path.clone(), text.lines().filter(is_prose).collect::<Vec<_>>().join("\n"))
    };
    tree.files_ending(&endings).map(page).collect()
}

/// The strings of the shipped programs, and the doc comments that become `--help` or the OpenAPI document.
fn messages(tree: &Tree) -> Vec<(String, String)> {
    let shown_item =
        Regex::new(r"(?ms)^(#\[derive\([^)]*(Parser|Args|Subcommand|ValueEnum)|object!|choice!).*?^\}")
            .unwrap();
    let sources = ["node/", "cluster-tools/", "chaos/"]
        .into_iter()
        .flat_map(|folder| code::production_files(tree, folder));
    let mut messages = Vec::new();
    for (path, _) in sources.filter(|(path, _)| path.contains("/src/") && !path.ends_with("tests.rs")) {
        let source = tree.files[&path].split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        // A single word is a name, such as a JSON field or a metric label.
        let mut texts: Vec<String> = strings(source).filter(|text| text.contains(' ')).collect();
        for item in shown_item.find_iter(source) {
            let docs = item.as_str().lines().map(|line| line.trim_start().strip_prefix("///").unwrap_or("#"));
            texts.push(docs.collect::<Vec<_>>().join(" "));
        }
        messages.extend(texts.into_iter().filter(|text| !is_fixed(text)).map(|text| (path.clone(), text)));
    }
    messages
}

/// Strings that look like messages, but are part of a stored format or were logged by an earlier release.
fn is_fixed(text: &str) -> bool {
    text.contains("levels {}") || text.contains("drive became full, or has room again")
}

/// The string literals of a source, with their escaped line breaks as spaces.
fn strings(source: &str) -> impl Iterator<Item = String> {
    let mut rest = source;
    std::iter::from_fn(move || {
        loop {
            let letter = rest.chars().next()?;
            let literal = code::string_length(rest).filter(|_| letter == '"');
            let comment = rest.starts_with("//").then(|| rest.find('\n').unwrap_or(rest.len()));
            let length = literal.or(comment).or(code::char_literal_length(rest)).unwrap_or(letter.len_utf8());
            let (token, after) = rest.split_at(length);
            rest = after;
            if literal.is_some() {
                return Some(token.replace("\\n", " ").replace('\\', ""));
            }
        }
    })
}
