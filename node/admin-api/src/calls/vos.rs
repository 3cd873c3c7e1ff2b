//! Calls about the virtual organisations (VOs) of the grid that this site supports.

use crate::call::{Declaration, call};
use crate::calls::Deleted;
use crate::calls::issuers::EnrolmentRule;
use crate::description::object;

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<ListVos>(), Declaration::of::<SetVo>(), Declaration::of::<RemoveVo>()];

object! {
    /// The settings of a VO.
    #[serde(deny_unknown_fields)]
    pub struct Vo {
        /// The name of the VO, exactly as in its VOMS attributes.
        pub name: String,
        /// `BUCKET` or `BUCKET/PREFIX`, to which the paths in the VO's tokens are relative. A group must own the bucket.
        pub area: String,
        /// The URL of the issuer of the VO's WLCG tokens; `null` if only proxies are accepted.
        pub issuer: Option<String>,
        /// Audiences that are accepted besides the URLs of the site.
        #[serde(default)]
        pub audiences: Vec<String>,
        /// Who may enrol with a certificate. The group of a rule is an FQAN, or `null` for every trusted certificate.
        #[serde(default)]
        pub rules: Vec<EnrolmentRule>,
    }
}

object! {
    /// A VO with what follows from its settings.
    pub struct VoDetails {
        /// The settings of the VO.
        pub settings: Vo,
        /// The group that owns the area; `null` if it was deleted.
        pub group: Option<String>,
        /// The FQANs and token groups that may read in the area.
        pub readers: Vec<String>,
        /// The FQANs and token groups that may also write and delete there.
        pub writers: Vec<String>,
        /// Whether this node has an `.lsc` file for the VO, without which it accepts no VOMS attributes.
        pub has_voms_server: bool,
    }
}

object! {
    /// The VOs of this site.
    pub struct Vos {
        /// The VOs, by name.
        pub vos: Vec<VoDetails>,
        /// The URLs of this node that every VO's tokens may name as their audience.
        pub audiences: Vec<String>,
        /// The URL of this node's grid port; `null` if it has none.
        pub grid_url: Option<String>,
    }
}

fn vo() -> Vo {
    let group = Some("/juno".to_owned());
    Vo {
        name: "juno".to_owned(),
        area: "group-juno/grid".to_owned(),
        issuer: Some("https://iam.example.org/".to_owned()),
        audiences: vec!["https://juno.example.org".to_owned()],
        rules: vec![EnrolmentRule {
            group,
            needs_approval: false,
            approvers: None,
            lifetime_s: None,
            replicate: true,
        }],
    }
}

fn vos() -> Vos {
    let details = VoDetails {
        settings: vo(),
        group: Some("juno".to_owned()),
        readers: vec!["/juno".to_owned()],
        writers: vec!["/juno/Role=production".to_owned()],
        has_voms_server: true,
    };
    let url = "https://grid.example.org:8443".to_owned();
    Vos { vos: vec![details], audiences: vec![url.clone()], grid_url: Some(url) }
}

object! {
    /// Lists the VOs that this site supports.
    #[serde(deny_unknown_fields)]
    pub struct ListVos {}
}

call!(ListVos => Vos, GET, Auditor, {
    (Self {}, vos())
});

object! {
    /// Adds a VO, or replaces its settings. The node first fetches the keys of its issuer, if it has one.
    #[serde(deny_unknown_fields)]
    pub struct SetVo {
        /// All settings of the VO.
        pub vo: Vo,
    }
}

call!(SetVo => Vos, POST, Root, {
    (Self { vo: vo() }, vos())
});

object! {
    /// Removes a VO. Its group, its data and the accounts of its members stay.
    #[serde(deny_unknown_fields)]
    pub struct RemoveVo {
        /// The name of the VO.
        pub name: String,
    }
}

call!(RemoveVo => Deleted, POST, Root, {
    (Self { name: "juno".to_owned() }, Deleted { deleted: "juno".to_owned() })
});
