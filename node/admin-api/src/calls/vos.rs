//! Calls about the virtual organisations (VOs) of the grid that this site supports.

use crate::call::{Declaration, call};
use crate::calls::Deleted;
use crate::calls::issuers::EnrolmentRule;
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListVos>(),
    Declaration::of::<SetVo>(),
    Declaration::of::<RemoveVo>(),
    Declaration::of::<SetArea>(),
    Declaration::of::<RemoveArea>(),
];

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
        /// Whether the paths in the VO's tokens begin with the bucket instead. VOs that share an issuer need this.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub full_paths: bool,
    }
}

object! {
    /// An area that a VO has besides its main one.
    pub struct AreaDetails {
        /// The name of the area, also in the storage resource report.
        pub name: String,
        /// `BUCKET` or `BUCKET/PREFIX`.
        pub path: String,
        /// The group that owns the bucket; `null` if it was deleted.
        pub group: Option<String>,
        /// The FQANs and token groups that may read in the area.
        pub readers: Vec<String>,
        /// The FQANs and token groups that may also write and delete there.
        pub writers: Vec<String>,
        /// The group in which these must be writers too; `null` if there is none.
        pub only_writers_of: Option<String>,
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
        /// The other areas of the VO, by name.
        #[serde(default)]
        pub further_areas: Vec<AreaDetails>,
    }
}

object! {
    /// The VOs of this site.
    pub struct Vos {
        /// The VOs, by name.
        pub vos: Vec<VoDetails>,
        /// The URLs and host names of this node that every VO's tokens may name as their audience.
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
        full_paths: true,
    }
}

fn vos() -> Vos {
    let details = VoDetails {
        settings: vo(),
        group: Some("juno".to_owned()),
        readers: vec!["/juno".to_owned()],
        writers: vec!["/juno/Role=production".to_owned()],
        has_voms_server: true,
        further_areas: vec![AreaDetails {
            name: "JUNOSCRATCH".to_owned(),
            path: "group-juno-scratch".to_owned(),
            group: Some("juno-scratch".to_owned()),
            readers: vec!["/juno/guests".to_owned()],
            writers: vec!["/juno".to_owned()],
            only_writers_of: None,
        }],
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

object! {
    /// Adds a further area to a VO, or replaces its settings.
    #[serde(deny_unknown_fields)]
    pub struct SetArea {
        /// The name of the area, which no VO and no area of another VO may have.
        pub name: String,
        /// The name of the VO.
        pub vo: String,
        /// `BUCKET` or `BUCKET/PREFIX`. The group that owns the bucket gives the area its readers, writers and quota.
        pub path: String,
        /// A second group. A writer of the bucket may change the area only if it is a writer in this group too.
        pub only_writers_of: Option<String>,
    }
}

call!(SetArea => Vos, POST, Root, {
    let [name, vo, path] = ["JUNOSCRATCH", "juno", "group-juno-scratch"].map(str::to_owned);
    (Self { name, vo, path, only_writers_of: None }, vos())
});

object! {
    /// Removes a further area of a VO. Its data stays.
    #[serde(deny_unknown_fields)]
    pub struct RemoveArea {
        /// The name of the area.
        pub name: String,
    }
}

call!(RemoveArea => Deleted, POST, Root, {
    (Self { name: "JUNOSCRATCH".to_owned() }, Deleted { deleted: "JUNOSCRATCH".to_owned() })
});
