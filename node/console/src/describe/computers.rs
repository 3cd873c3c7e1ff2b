//! Describes the computers of a user.

use mucura_admin_api::self_service::computers::{
    Computer, ComputerFolder, ComputerRefusal, Computers, HeldDeletion, MembershipLapse,
};
use mucura_identity::computers::{Tree, choices};
use mucura_identity::keys::KeyInfo;
use mucura_identity::{AccountError, Accounts, lapses, users};
use mucura_people::{AccountService, ServiceError};
use mucura_types::{Timestamp, UserId};

use super::time;

pub async fn of_user(accounts: &AccountService, user: UserId) -> Result<Computers, ServiceError> {
    let service = accounts.clone();
    let read = accounts.read(move |accounts| {
        let mut computers = Vec::new();
        for (key, tree) in choices::list(accounts, user)? {
            computers.push(describe(accounts, &key, &tree, service.contacts().last(&key.access_key))?);
        }
        let lapse = lapses::of_user(accounts, &users::user(accounts, user)?)?;
        Ok(Computers {
            computers,
            lapse: lapse.map(|it| MembershipLapse { at: time(it.at), groups: it.groups }),
        })
    });
    read.await
}

/// `contact` is the last one at this node.
fn describe(
    accounts: &Accounts<'_>,
    key: &KeyInfo,
    tree: &Tree,
    contact: Option<Timestamp>,
) -> Result<Computer, AccountError> {
    let folder = |id: &str, name: &str, shown, accessible| ComputerFolder {
        id: id.to_owned(),
        name: name.to_owned(),
        shown,
        accessible,
    };
    let mut folders =
        Vec::from_iter(tree.shared.iter().map(|mount| folder(&mount.id, &mount.name, true, true)));
    folders.extend(tree.hidden.iter().map(|mount| folder(&mount.id, &mount.name, false, true)));
    folders.extend(tree.closed.iter().map(|mount| folder(&mount.id, &mount.name, true, false)));
    folders.sort_by_key(|folder| folder.name.to_lowercase());
    let name_of = |id: &str| folders.iter().find(|it| it.id == id).map_or(id, |it| &it.name).to_owned();
    let deletions = &tree.deletions.totals;
    let counts = deletions.counts.iter().filter(|_| deletions.is_held());
    let held =
        counts.map(|(id, it)| HeldDeletion { folder: name_of(id), files: it.files, out_of: it.out_of });
    let stored = tree.computer.clone().unwrap_or_default();
    let contact = contact.max(stored.refusal.as_ref().map(|it| it.at));
    Ok(Computer {
        access_key: key.access_key.clone(),
        name: key.key.label.clone(),
        last_contact: contact.max(stored.last_transfer).max(key.last_use(accounts)?).map(time),
        refusal: stored.refusal.map(|it| ComputerRefusal {
            at: time(it.at),
            path: it.path,
            message: it.message,
        }),
        recovery_until: tree.recovery_end(accounts.now).map(time),
        held_deletions: held.collect(),
        folders,
    })
}
