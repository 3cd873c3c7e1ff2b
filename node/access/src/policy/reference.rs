//! The users that an AWS principal refers to, such as `ann` in `arn:aws:iam:::user/ann`.

use std::ops::Range;

use mucura_types::UserId;

/// Stands before an id in a stored policy if the client wrote the user's name there. No client can write it.
const NAMED: char = '$';
/// The longest name of a principal, in bytes.
const NAME_LEN_MAX: usize = 512;

/// One place in a principal that refers to a user. An ARN may have two: the account and the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reference<'a> {
    pub(super) text: &'a str,
    /// Where `text` is in the principal.
    pub(super) range: Range<usize>,
    /// Whether it is the account of an ARN. Each user here is an account of their own.
    pub(super) is_account: bool,
}

impl<'a> Reference<'a> {
    /// Finds the references in an account, a name or an ARN; `None` if the text is none of these.
    pub(super) fn find_all(principal: &'a str) -> Option<Vec<Self>> {
        let Some(arn) = principal.strip_prefix("arn:") else {
            return Self::new(principal, principal.len(), false).map(|reference| vec![reference]);
        };
        let mut parts = arn.splitn(5, ':');
        let (partition, service, region) = (parts.next()?, parts.next()?, parts.next()?);
        let (account, resource) = (parts.next()?, parts.next()?);
        if !partition.starts_with("aws") || service != "iam" || !region.is_empty() {
            return None;
        }
        let mut found = Vec::new();
        if !account.is_empty() {
            found.push(Self::new(account, principal.len() - resource.len() - 1, true)?);
        }
        if resource != "root" {
            // A path may precede the name, as in `user/staff/ann`. It has no meaning for access.
            let path = resource.strip_prefix("user/").or_else(|| resource.strip_prefix("group/"))?;
            let name = path.rsplit_once('/').map_or(path, |(_, name)| name);
            found.push(Self::new(name, principal.len(), false)?);
        }
        if found.is_empty() { None } else { Some(found) }
    }

    fn new(text: &'a str, end: usize, is_account: bool) -> Option<Self> {
        let plain = |char: char| !matches!(char, '*' | '?' | '/' | ':' | '$' | '{') && !char.is_control();
        let name = text.strip_prefix(NAMED).filter(|id| id.parse::<UserId>().is_ok()).unwrap_or(text);
        let fits = !name.is_empty() && name.len() <= NAME_LEN_MAX && name.chars().all(plain);
        fits.then(|| Self { text, range: end - text.len()..end, is_account })
    }

    /// The id of the user; `None` for a name.
    pub(super) fn id(&self) -> Option<UserId> {
        self.text.strip_prefix(NAMED).unwrap_or(self.text).parse().ok()
    }

    /// The id, if it stands in place of a name that the client wrote.
    pub(super) fn id_for_name(&self) -> Option<UserId> {
        self.text.strip_prefix(NAMED)?.parse().ok()
    }
}

/// What stands in a stored policy for the name of the user with this id.
pub(super) fn in_place_of_name(id: UserId) -> String {
    format!("{NAMED}{id}")
}
