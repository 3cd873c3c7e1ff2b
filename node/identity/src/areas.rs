//! The areas in which VOs store their data.
//!
//! The group that owns an area's bucket gives it its readers, writers and quota. An area can name a second group, which
//! narrows its writers. It never widens them, so people with an account need no other rules than those without.

use mucura_metadata::accounts::{AREA_FORMAT_VERSION, Area, Entry, Kind, Value, entries_of, indexed};
use mucura_types::{BucketId, GroupRole, Membership, UserId};

use crate::accounts::{Accounts, check_text};
use crate::error::AccountError;
use crate::plan::Plan;
use crate::standing::Standing;
use crate::vos::{self, KnownVo};

/// Every request that acts for a VO reads the further areas of the site.
const AREAS_MAX: usize = 100;
const PREFIX_BYTES_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownArea {
    /// The main area of a VO has the name of the VO.
    pub name: String,
    /// The group that owns the bucket.
    pub owner: UserId,
    pub area: Area,
}

impl KnownArea {
    /// `BUCKET` or `BUCKET/PREFIX`; `None` if the bucket was deleted.
    pub fn path(&self, accounts: &Accounts<'_>) -> Result<Option<String>, AccountError> {
        let bucket = mucura_metadata::bucket_name(accounts.view, self.area.bucket)?;
        Ok(bucket.map(|bucket| format!("{bucket}/{}", self.area.prefix).trim_end_matches('/').to_owned()))
    }
}

impl KnownVo {
    pub fn main_area(&self) -> KnownArea {
        let area = Area {
            vo: self.name.clone(),
            bucket: self.vo.bucket,
            prefix: self.vo.prefix.clone(),
            writers: None,
        };
        KnownArea { name: self.name.clone(), owner: self.vo.group, area }
    }

    pub fn further_areas(&self, accounts: &Accounts<'_>) -> Result<Vec<KnownArea>, AccountError> {
        Ok(further(accounts, None)?.into_iter().filter(|known| known.area.vo == self.name).collect())
    }

    /// The main area comes first.
    pub fn areas(&self, accounts: &Accounts<'_>) -> Result<Vec<KnownArea>, AccountError> {
        Ok([self.main_area()].into_iter().chain(self.further_areas(accounts)?).collect())
    }
}

fn of_entry(entry: Entry) -> Option<KnownArea> {
    let Some(Value::Area(area)) = entry.record.value else { return None };
    Some(KnownArea { name: entry.id.name, owner: entry.id.subject, area })
}

/// The areas that are not main ones: all of them, or those with this name.
pub(crate) fn further(accounts: &Accounts<'_>, name: Option<&str>) -> Result<Vec<KnownArea>, AccountError> {
    Ok(indexed(accounts.view, Kind::Area, name)?.into_iter().filter_map(of_entry).collect())
}

/// The areas of all VOs. The main ones come first.
pub fn all(accounts: &Accounts<'_>) -> Result<Vec<KnownArea>, AccountError> {
    Ok(vos::all(accounts)?.iter().map(KnownVo::main_area).chain(further(accounts, None)?).collect())
}

pub(crate) fn role_in(groups: &[Membership], group: UserId) -> Option<GroupRole> {
    groups.iter().find(|membership| membership.group == group).map(|membership| membership.role)
}

/// The areas whose bucket these memberships may write to, but whose own writers they are not. Managers are exempt.
pub(crate) fn read_only(
    accounts: &Accounts<'_>,
    groups: &[Membership],
) -> Result<Vec<(BucketId, String)>, AccountError> {
    let mut found = Vec::new();
    for membership in groups.iter().filter(|membership| membership.role == GroupRole::Writer) {
        for KnownArea { area, .. } in
            entries_of(accounts.view, membership.group, Kind::Area)?.into_iter().filter_map(of_entry)
        {
            if area.writers.is_some_and(|writers| role_in(groups, writers) < Some(GroupRole::Writer)) {
                found.push((area.bucket, area.prefix));
            }
        }
    }
    Ok(found)
}

/// Reads an area in the form `BUCKET` or `BUCKET/PREFIX`. Returns the group that owns it, the bucket and the prefix.
pub fn locate(accounts: &Accounts<'_>, text: &str) -> Result<(UserId, BucketId, String), AccountError> {
    let text = text.strip_prefix("s3://").unwrap_or(text).trim_matches('/');
    let (name, path) = text.split_once('/').unwrap_or((text, ""));
    check_text("the prefix of an area", path, PREFIX_BYTES_MAX)?;
    if !path.is_empty() && path.split('/').any(|segment| ["", ".", ".."].contains(&segment)) {
        return Err(AccountError::Invalid("the prefix of an area must not contain //, . or ..".into()));
    }
    let bucket = mucura_metadata::bucket(accounts.view, name)?;
    let bucket = bucket.ok_or_else(|| AccountError::NotFound(format!("there is no bucket {name}").into()))?;
    if !Standing::of(accounts, bucket.owner)?.is_some_and(|owner| owner.is_group) {
        return Err(AccountError::Invalid(
            format!("the bucket {name} does not belong to a group; create one with `mucuractl group create`")
                .into(),
        ));
    }
    Ok((bucket.owner, bucket.id, if path.is_empty() { String::new() } else { format!("{path}/") }))
}

/// Adds a further area to a VO, or replaces it.
pub fn set(plan: &mut Plan<'_>, new: &KnownArea) -> Result<(), AccountError> {
    plan.require_format(AREA_FORMAT_VERSION, "further areas")?;
    vos::check_name("an area", &new.name)?;
    // Writing the VO's entry again makes all changes of areas and VOs take turns.
    let known = vos::named(plan, &new.area.vo)?;
    plan.depend_on(plan.own_subject(), Kind::Vo);
    plan.put(plan.own_subject(), &known.name, Value::Vo(known.vo.clone()));
    if further(plan, None)?.iter().filter(|other| other.name != new.name).count() >= AREAS_MAX {
        return Err(AccountError::Conflict(
            format!("a site can have at most {AREAS_MAX} further areas").into(),
        ));
    }
    for other in all(plan)? {
        let KnownArea { name, owner, area } = &other;
        if *name != new.name {
            if (area.bucket, &area.prefix) == (new.area.bucket, &new.area.prefix) {
                return Err(AccountError::Conflict(format!("the area {name} already has this path").into()));
            }
        } else if area.vo != new.area.vo || area.vo == *name {
            return Err(AccountError::Conflict(
                format!("the VO {} already has an area {name}", area.vo).into(),
            ));
        } else if *owner != new.owner {
            plan.delete_own(*owner, Kind::Area, name)?;
        }
    }
    plan.put(new.owner, &new.name, Value::Area(new.area.clone()));
    Ok(())
}

/// Removes a further area. Its data stays.
pub fn remove(plan: &mut Plan<'_>, name: &str) -> Result<(), AccountError> {
    let found = further(plan, Some(name))?.pop();
    let known =
        found.ok_or_else(|| AccountError::NotFound(format!("no VO has a further area {name}").into()))?;
    plan.delete_own(known.owner, Kind::Area, name).map(drop)
}
