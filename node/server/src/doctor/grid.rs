//! Checks the trust directory of a node that has a grid port.

use mucura_admin_api::calls::doctor::Finding;
use mucura_identity::vos;

use super::{fault, fine, warning};
use crate::serve::Node;

const SUBJECT: &str = "grid trust";
const LISTED_MAX: usize = 10;

pub(super) async fn examine(node: &Node) -> Vec<Finding> {
    let grid = &node.accounts.config().grid;
    if grid.url.is_none() {
        return Vec::new();
    }
    let trust = grid.trust.current();
    let mut findings = vec![match trust.certificates().count() {
        0 => fault(SUBJECT, "grid.ca_dir has no usable CA, so every certificate is refused"),
        1 => fine(SUBJECT, "1 CA is trusted"),
        count => fine(SUBJECT, format!("{count} CAs are trusted")),
    }];
    findings.extend(trust.ignored().iter().take(LISTED_MAX).map(|problem| warning(SUBJECT, problem)));
    findings.extend(trust.sha1_crls().map(|ca| {
        warning(SUBJECT, format!("the CRL of {ca} is signed with SHA-1, which is weak; it is still accepted"))
    }));
    let (missing, expired) = trust.outdated_crls(node.runtime.clock.now_ms());
    for (cas, state, is_disabled) in
        [(missing, "is missing", false), (expired, "has expired", trust.rejects_expired_crls)]
    {
        let Some((first, rest)) = cas.split_first() else { continue };
        let others = if rest.is_empty() { String::new() } else { format!(" and of {} more", rest.len()) };
        let problem = format!("the CRL of {first}{others} {state}");
        findings.push(match is_disabled {
            true => fault(SUBJECT, format!("{problem}, so certificates are rejected: run fetch-crl")),
            false => warning(SUBJECT, format!("{problem}: run fetch-crl")),
        });
    }
    let vos = node.store.read_accounts(vos::all).await.ok().and_then(Result::ok).unwrap_or_default();
    let unusable =
        vos.iter().filter(|known| known.vo.issuer.is_none() && !trust.has_voms_server(&known.name));
    findings.extend(unusable.map(|known| {
        warning(
            SUBJECT,
            format!("the VO {} has neither an issuer nor an .lsc file in grid.voms_dir", known.name),
        )
    }));
    findings
}
