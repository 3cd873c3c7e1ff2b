//! Reads Globus signing policies, which list the subjects that a CA may certify.

use crate::name::normalise_subject;

/// Patterns in lower case, in which `*` stands for any text and `?` for any character.
#[derive(Clone, Debug, Default)]
pub(crate) struct SigningPolicy(Vec<String>);

impl SigningPolicy {
    /// Reads the rules for the CA with this subject. Returns `None` if the text lets it sign nothing.
    pub(crate) fn parse(text: &str, ca: &str) -> Option<Self> {
        let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        let text = lines.collect::<Vec<_>>().join("\n");
        let mut patterns = Vec::new();
        for block in text.split("access_id_CA").skip(1) {
            let (head, subjects) = block.split_once("cond_subjects")?;
            let (named, permission) = head.split_once("pos_rights")?;
            let named = normalise_subject(unquoted(after_word(named)));
            if !named.eq_ignore_ascii_case(ca) || !permission.contains("CA:sign") {
                continue;
            }
            let list = unquoted(after_word(subjects));
            match list.contains('"') {
                true => patterns.extend(list.split('"').skip(1).step_by(2)),
                false => patterns.push(list),
            }
        }
        let patterns = patterns.into_iter().map(|pattern| normalise_subject(pattern).to_ascii_lowercase());
        Some(Self(patterns.collect())).filter(|policy| !policy.0.is_empty())
    }

    pub(crate) fn allows(&self, subject: &str) -> bool {
        let subject = subject.to_ascii_lowercase();
        self.0.iter().any(|pattern| matches(pattern.as_bytes(), subject.as_bytes()))
    }
}

/// Skips the word that names the kind of a value, such as `X509` or `globus`.
fn after_word(text: &str) -> &str {
    text.trim_start().split_once(char::is_whitespace).map_or("", |(_, rest)| rest.trim())
}

/// The text between the outermost single quotes, as a subject may contain one itself.
fn unquoted(text: &str) -> &str {
    let inner = text.strip_prefix('\'').and_then(|rest| rest.rsplit_once('\''));
    inner.map_or(text, |(inner, _)| inner)
}

fn matches(pattern: &[u8], text: &[u8]) -> bool {
    let (mut in_pattern, mut in_text, mut last_star) = (0, 0, None);
    while let Some(byte) = text.get(in_text) {
        match (pattern.get(in_pattern), last_star) {
            (Some(b'*'), _) => (in_pattern, last_star) = (in_pattern + 1, Some((in_pattern + 1, in_text))),
            (Some(wanted), _) if wanted == byte || *wanted == b'?' => {
                (in_pattern, in_text) = (in_pattern + 1, in_text + 1);
            }
            (_, Some((after, from))) => {
                (in_pattern, in_text, last_star) = (after, from + 1, Some((after, from + 1)));
            }
            (_, None) => return false,
        }
    }
    pattern.iter().skip(in_pattern).all(|byte| *byte == b'*')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_rules_of_the_ca_itself_count_in_every_form_that_distributions_use() {
        let text = "# cond_subjects globus '\"/*\"'\n\
            access_id_CA X509 '/C=FR/CN=Other'\npos_rights globus CA:sign\ncond_subjects globus '\"/C=XX/*\"'\n\
            access_id_CA\tX509\t'/O=L'Institut/Email=ca@example.org'\npos_rights globus CA:sign\n\
            cond_subjects globus '\"/C=FR/O=L'Institut/*\"\n  \"/DC=?r/*/CN=Robot*\"'\n";
        let policy = SigningPolicy::parse(text, "/O=L'Institut/emailAddress=ca@example.org").unwrap();
        for subject in ["/C=FR/O=l'institut/CN=Ada", "/DC=fr/O=Lab/CN=Robot: pilot"] {
            assert!(policy.allows(subject), "{subject}");
        }
        for subject in ["/C=XX/CN=Ada", "/C=FR/O=L'Institute/CN=Ada", "/DC=fr/O=Lab/CN=Ada", "/CN=Ada", ""] {
            assert!(!policy.allows(subject), "{subject}");
        }
        assert!(SigningPolicy::parse(text, "/CN=Unnamed").is_none());
        let single = "access_id_CA X509 '/CN=CA'\npos_rights globus CA:sign\ncond_subjects globus '/C=FR/*'";
        assert!(SigningPolicy::parse(single, "/CN=CA").unwrap().allows("/C=FR/CN=Ada"));
    }
}
