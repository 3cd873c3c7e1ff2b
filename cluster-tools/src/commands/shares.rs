//! The table of shares and links, for operators and for users.

use mucura_admin_api::calls::shares::{Share, Shares};

use crate::commands::trash::to_the_second;
use crate::table::{Table, or_dash};

fn recipient(share: &Share) -> String {
    let count = share
        .openings
        .zip(share.openings_max)
        .map(|(openings, max)| format!("opened {openings} of {max} times"));
    let notes =
        [share.password.then(|| "password".to_owned()), count, share.stopped.then(|| "stopped".to_owned())];
    let notes = Vec::from_iter(notes.into_iter().flatten()).join(", ");
    share
        .recipient
        .clone()
        .unwrap_or_else(|| if notes.is_empty() { "link".to_owned() } else { format!("link ({notes})") })
}

pub(crate) fn table(shares: &[Share]) -> String {
    let mut table = Table::new(&["PATH", "WITH", "ACCESS", "ENDS (UTC)", "BY", "ID"]);
    for share in shares {
        let (path, ends) = (
            format!(
                "{}/{}{}",
                share.bucket,
                share.path,
                share.site.as_ref().map(|site| format!(" (at {site})")).unwrap_or_default()
            ),
            or_dash(share.expires.as_deref().map(to_the_second)),
        );
        table.row([
            path,
            recipient(share),
            match share.suspended {
                Some(reason) => format!("{} ({reason})", share.access),
                None if share.waiting => format!("{} (waiting)", share.access),
                None => share.access.to_string(),
            },
            ends,
            share.maker.clone(),
            share.id.clone(),
        ]);
    }
    table.to_string()
}

pub(crate) fn shares_text(Shares { given, received, suspended }: &Shares) -> String {
    let part = |title: &str, shares: &[Share]| match shares {
        [] => format!("{title}: none\n"),
        _ => format!("{title}:\n{}", table(shares)),
    };
    let text = format!("{}\n{}", part("Shared with others", given), part("Shared by others", received));
    match suspended[..] {
        [] => text,
        _ => {
            format!("{text}\n{}", part("Suspended until the owner runs `mucuractl share resume`", suspended))
        }
    }
}
