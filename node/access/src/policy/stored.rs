//! Turns the names of users in a policy into ids when it is stored, and back when it is read.
//!
//! If policies were stored with names, a new user who is given the name of a deleted one would get the access
//! that was meant for the other.

use std::collections::{BTreeMap, BTreeSet};

use mucura_s3_wire::S3Error;
use mucura_types::UserId;

use crate::policy::json::Json;
use crate::policy::reference::{Reference, in_place_of_name};
use crate::policy::refusal::invalid_principal;
use crate::policy::resource::with_bucket;

/// The ARN of a group is stored as that of a user with a path, which linked sites of every release can read.
const GROUP: &str = ":group/";
const STORED_GROUP: &str = ":user/$group/";

/// The names of users among the principals of a policy that a client sent.
pub fn names_of_users(text: &str) -> Result<BTreeSet<String>, S3Error> {
    let mut names = BTreeSet::new();
    change_principals(text, |principal| {
        for reference in references(principal)? {
            if reference.id_for_name().is_some() {
                return Err(invalid_principal(principal));
            }
            if reference.id().is_none() {
                names.insert(reference.text.to_owned());
            }
        }
        Ok(None)
    })?;
    Ok(names)
}

/// The policy as it is stored. `ids` has the users that [`names_of_users`] named, as far as they exist.
///
/// Fails with `MalformedPolicy` if there is no user of a name. The account of an ARN may be unknown: it may be one
/// of another store, and means nobody here, also if a user gets this name later.
pub fn with_ids(text: &str, ids: &BTreeMap<String, UserId>) -> Result<String, S3Error> {
    change_principals(text, |principal| {
        let mut changed = principal.to_owned();
        // From the end on, so that the places of the others stay the same.
        for reference in references(principal)?.iter().rev().filter(|reference| reference.id().is_none()) {
            match ids.get(reference.text) {
                Some(id) => changed.replace_range(reference.range.clone(), &in_place_of_name(*id)),
                None if reference.is_account => {}
                None => return Err(invalid_principal(principal)),
            }
        }
        Ok(Some(changed.replacen(GROUP, STORED_GROUP, 1)))
    })
}

/// The users whose names a client wrote in a policy that is stored.
pub fn users_by_name(stored: &str) -> Result<BTreeSet<UserId>, S3Error> {
    let mut ids = BTreeSet::new();
    change_principals(stored, |principal| {
        ids.extend(references(principal)?.iter().filter_map(Reference::id_for_name));
        Ok(None)
    })?;
    Ok(ids)
}

/// The policy as clients read it. `names` has the users that [`users_by_name`] found, as far as they still exist. A
/// principal who is gone is shown by id alone, as AWS does.
pub fn with_names(stored: &str, names: &BTreeMap<UserId, String>) -> Result<String, S3Error> {
    change_principals(stored, |principal| {
        let mut changed = principal.to_owned();
        for reference in references(principal)?.iter().rev() {
            let Some(id) = reference.id_for_name() else { continue };
            match names.get(&id) {
                Some(name) => changed.replace_range(reference.range.clone(), name),
                None => return Ok(Some(id.to_string())),
            }
        }
        Ok(Some(changed.replacen(STORED_GROUP, GROUP, 1)))
    })
}

/// The stored policy with the name that its bucket has at this site. A replicated bucket gets another name where its own
/// is taken, and the resources in its policy must then name it.
pub fn for_bucket(stored: &str, bucket: &str) -> Result<String, S3Error> {
    let mut json = Json::parse(stored)?;
    let mut is_changed = false;
    let statements = json.members_named(&["Statement"]).flat_map(Json::one_or_many_mut);
    let resources = statements.flat_map(|statement| statement.members_named(&["Resource", "NotResource"]));
    for value in resources.flat_map(Json::one_or_many_mut) {
        if let Json::Text(arn) = value
            && let Some(renamed) = with_bucket(arn, bucket)
        {
            (*arn, is_changed) = (renamed, true);
        }
    }
    Ok(if is_changed { json.to_string() } else { stored.to_owned() })
}

/// Replaces each canonical id, account and user name among the principals for which `rename` returns another. The
/// policy must be in the form that clients send and read.
pub fn rename_principals(
    text: &str,
    mut rename: impl FnMut(&str) -> Option<String>,
) -> Result<String, S3Error> {
    let text = change_principals_of(&["CanonicalUser"], text, |id| Ok(rename(id)))?;
    change_principals(&text, |principal| rename_references(principal, &mut rename).map(Some))
}

/// Like [`rename_principals`], for the policy of another store. There, `arn:aws:iam::lab:user/ann` is one user of the
/// tenant `lab`, who is not the user `ann`. `rename` gets such a user as `lab$ann`, which is the id that Ceph uses.
pub fn rename_foreign_principals(
    text: &str,
    mut rename: impl FnMut(&str) -> Option<String>,
) -> Result<String, S3Error> {
    let text = change_principals_of(&["CanonicalUser"], text, |id| Ok(rename(id)))?;
    change_principals(&text, |principal| match &references(principal)?[..] {
        [tenant, user] if tenant.text != user.text => Ok(rename(&format!("{}${}", tenant.text, user.text))
            .map(|name| format!("arn:aws:iam:::user/{name}"))),
        _ => rename_references(principal, &mut rename).map(Some),
    })
}

fn rename_references(
    principal: &str,
    mut rename: impl FnMut(&str) -> Option<String>,
) -> Result<String, S3Error> {
    let mut changed = principal.to_owned();
    for reference in references(principal)?.iter().rev() {
        if let Some(name) = rename(reference.text) {
            changed.replace_range(reference.range.clone(), &name);
        }
    }
    Ok(changed)
}

fn references(principal: &str) -> Result<Vec<Reference<'_>>, S3Error> {
    if principal == "*" {
        return Ok(Vec::new());
    }
    Reference::find_all(principal).ok_or_else(|| invalid_principal(principal))
}

/// Replaces each AWS principal of a policy by what `change` returns for it. A policy in which nothing changes stays as
/// the client wrote it, with its spaces and line breaks.
fn change_principals(
    text: &str,
    change: impl FnMut(&str) -> Result<Option<String>, S3Error>,
) -> Result<String, S3Error> {
    change_principals_of(&["AWS"], text, change)
}

fn change_principals_of(
    kinds: &'static [&'static str],
    text: &str,
    mut change: impl FnMut(&str) -> Result<Option<String>, S3Error>,
) -> Result<String, S3Error> {
    let mut json = Json::parse(text)?;
    let mut is_changed = false;
    let statements = json.members_named(&["Statement"]).flat_map(Json::one_or_many_mut);
    let principals = statements.flat_map(|statement| statement.members_named(&["Principal", "NotPrincipal"]));
    let of_kind = principals.flat_map(|principal| principal.members_named(kinds));
    for value in of_kind.flat_map(Json::one_or_many_mut) {
        if let Json::Text(principal) = value
            && let Some(new) = change(principal)?
            && new != *principal
        {
            *principal = new;
            is_changed = true;
        }
    }
    Ok(if is_changed { json.to_string() } else { text.to_owned() })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::policy::{Action, Context, Policy, PolicyQuestion, Requester, Resource, Verdict};

    const ANN: UserId = UserId(0xaa);

    fn policy(principal: &str) -> String {
        format!(
            r#"{{"Statement": [{{"Effect": "Allow", "Principal": {principal}, "Action": "s3:GetObject",
                "Resource": "arn:aws:s3:::photos/*"}}]}}"#
        )
    }

    fn stored(principal: &str) -> Result<String, S3Error> {
        let text = policy(principal);
        names_of_users(&text)?;
        with_ids(&text, &BTreeMap::from([("ann".to_owned(), ANN)]))
    }

    fn allows(stored: &str, id: UserId, name: &str) -> bool {
        let requester = Requester::User { id, name, groups: &[] };
        let resource = Resource { bucket: "photos", key: Some("k") };
        let context = &Context::of(requester);
        let question = PolicyQuestion { requester, action: Action::GetObject, resource, context };
        matches!(Policy::parse(stored, "photos").unwrap().evaluate(&question), Verdict::Allow(_))
    }

    /// The principals of a policy with one statement, without spaces.
    fn principals(text: &str) -> String {
        let mut json = Json::parse(text).unwrap();
        let mut statements = json.members_named(&["Statement"]).flat_map(Json::one_or_many_mut);
        let principal = statements.next().and_then(|one| one.members_named(&["Principal"]).next());
        principal.unwrap().to_string()
    }

    #[test]
    fn a_name_means_who_has_it_when_the_policy_is_stored() {
        for principal in [
            r#"{"AWS":"ann"}"#,
            r#"{"AWS":["ann","00000000000000bb"]}"#,
            r#"{"AWS":"arn:aws:iam::ann:root"}"#,
            r#"{"AWS":"arn:aws:iam:::user/ann"}"#,
            r#"{"AWS":"arn:aws:iam::ann:user/staff/ann"}"#,
            r#"{"AWS":"arn:aws:iam::00000000000000aa:user/ann"}"#,
        ] {
            let stored = stored(principal).unwrap();
            assert!(allows(&stored, ANN, "ann"), "{stored}");
            assert!(
                !allows(&stored, UserId(0xcc), "ann"),
                "another user of the name has the access: {stored}"
            );
            assert_eq!(users_by_name(&stored).unwrap(), BTreeSet::from([ANN]));
            let names = BTreeMap::from([(ANN, "ann".to_owned())]);
            assert_eq!(principals(&with_names(&stored, &names).unwrap()), principal);
            let gone = principals(&with_names(&stored, &BTreeMap::new()).unwrap());
            assert!(gone.contains("00000000000000aa") && !gone.contains("ann"), "{gone}");
            assert!(!gone.contains(['$', '/']), "{gone}");
        }
    }

    #[test]
    fn who_does_not_exist_is_refused_and_an_unknown_account_is_nobody_for_ever() {
        for principal in [
            r#"{"AWS":"bob"}"#,
            r#"{"AWS":"arn:aws:iam:::user/bob"}"#,
            r#"{"AWS":["ann","bob"]}"#,
            // Who has an id would otherwise learn the name that belongs to it.
            r#"{"AWS":"$00000000000000aa"}"#,
            r#"{"AWS":"arn:aws:iam:::user/$00000000000000aa"}"#,
        ] {
            assert_eq!(stored(principal).unwrap_err().message, "Invalid principal in policy", "{principal}");
        }
        let elsewhere = stored(r#"{"AWS":"arn:aws:iam::bob:root"}"#).unwrap();
        assert!(!allows(&elsewhere, UserId(0xbb), "bob"));
    }

    #[test]
    fn a_policy_without_names_stays_as_it_was_written() {
        for principal in [r#""*""#, r#"{"AWS": "*"}"#, r#"{"AWS" :  "00000000000000AA"}"#] {
            let stored = stored(principal).unwrap();
            assert_eq!(stored, policy(principal));
            assert_eq!(with_names(&stored, &BTreeMap::new()).unwrap(), stored);
        }
    }

    #[test]
    fn the_policy_of_a_renamed_copy_names_that_copy() {
        let stored = policy(r#""*""#);
        assert_eq!(for_bucket(&stored, "photos").unwrap(), stored);
        for (arn, expected) in [
            ("photos", "photos--7"),
            ("photos/photos/*", "photos--7/photos/*"),
            ("photo?/a", "photos--7/a"),
            ("pho*", "pho*"),
            ("old*", "photos--7*"),
            ("*tos*", "*tos*"),
        ] {
            let renamed = for_bucket(&stored.replace("photos/*", arn), "photos--7").unwrap();
            assert!(renamed.contains(&format!(r#""arn:aws:s3:::{expected}""#)), "{renamed}");
        }
    }

    proptest! {
        #[test]
        fn what_is_no_principal_stays_the_same(sid in "[ -~é\n]{0,20}", value in "[ -~]{0,20}", number: i32) {
            let text = serde_json::json!({"Statement": [{
                "Sid": sid, "Principal": {"AWS": "ann", "Service": value}, "Condition": {"a": [number, true, null, 1.5]},
            }]})
            .to_string();
            let stored = with_ids(&text, &BTreeMap::from([("ann".to_owned(), ANN)])).unwrap();
            let shown = with_names(&stored, &BTreeMap::from([(ANN, "ann".to_owned())])).unwrap();
            let read = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
            prop_assert_eq!(read(&shown), read(&text));
        }
    }
}
