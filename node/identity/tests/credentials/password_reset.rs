//! Where and for how long the link for a new password works.

use mucura_identity::password_reset::{self, Way};
use mucura_identity::{addresses, identities, users};

use crate::site::{Site, exchange, linked_sites};

fn way(site: &Site) -> Option<Way> {
    password_reset::offers(&site.accounts(), "ada").unwrap().pop().map(|offer| offer.way)
}

#[test]
fn the_link_works_only_at_the_home_site_for_an_hour_and_until_all_credentials_are_revoked() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    lyon.change(|plan| users::set_email(plan, ada.user, "ada@example.org")).unwrap();
    assert!(way(&lyon).is_none());
    lyon.change(|plan| {
        let secret = addresses::challenge(plan, &users::user(plan, ada.user)?)?;
        addresses::confirm(plan, ada.user, &secret)
    })
    .unwrap();
    exchange(&mut lyon, &mut beijing);
    assert!(matches!(way(&beijing), Some(Way::AtHome(_))));

    let works = |site: &Site, secret: &str| password_reset::holder(&site.accounts(), secret).is_ok();
    let Some(Way::Secret(first)) = way(&lyon) else { panic!() };
    assert!(works(&lyon, &first) && !works(&beijing, &first));
    lyon.now_ms += 3_600_000;
    let Some(Way::Secret(second)) = way(&lyon) else { panic!() };
    assert!(works(&lyon, &second) && !works(&lyon, &first));
    lyon.change(|plan| users::revoke_credentials(plan, &users::user(plan, ada.user)?)).unwrap();
    assert!(!works(&lyon, &second));
}

#[test]
fn a_mailed_link_and_an_invitation_end_each_other_and_an_address_comes_before_a_name() {
    let ([mut site, _], ada) = linked_sites();
    site.add_user("ada@example.org");
    site.change(|plan| users::set_email(plan, ada.user, "ada@example.org")).unwrap();
    let challenge =
        addresses::challenge(&site.accounts(), &users::user(&site.accounts(), ada.user).unwrap()).unwrap();
    site.change(|plan| addresses::confirm(plan, ada.user, &challenge)).unwrap();
    let offer = password_reset::offers(&site.accounts(), "ada@example.org").unwrap().remove(0);
    let (Way::Secret(mailed), "ada") = (offer.way, offer.user.as_str()) else { panic!() };

    let invitation = site.change(|plan| identities::invite_again(plan, ada.user)).unwrap();
    assert!(password_reset::holder(&site.accounts(), &mailed).is_err());
    assert!(identities::invited(&site.accounts(), &invitation.secret).is_ok());
    let person = site.person(&ada);
    site.change(|plan| identities::change_password(plan, &person, "another hash")).unwrap();
    assert!(identities::invited(&site.accounts(), &invitation.secret).is_err());
}
