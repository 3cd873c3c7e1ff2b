//! `mucuractl vo`: manages the virtual organisations whose proxies and tokens the site accepts.

use clap::{Args, Subcommand};
use mucura_admin_api::Client;
use mucura_admin_api::calls::dumps::DumpArea;
use mucura_admin_api::calls::reports::GetStorageReport;
use mucura_admin_api::calls::vos::{ListVos, RemoveArea, RemoveVo, SetArea, SetVo, Vo, VoDetails, Vos};

use crate::commands::accounts::{labelled, list};
use crate::commands::dump::DumpArguments;
use crate::commands::issuers::{NewAccountArguments, rule_text};
use crate::commands::nodes::confirm;
use crate::commands::service_tests::test_issuer;
use crate::output::Output;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl group create juno
  mucuractl vo set juno --area group-juno --issuer https://iam.example.org/ --admit /juno
  mucuractl group map juno --issuer vo:juno --asserted /juno/Role=production --role writer
  mucuractl vo set-area JUNOSCRATCH --vo juno --path group-juno-scratch
  mucuractl vo list
  mucuractl vo report
  mucuractl vo dump group-juno/rucio --paths dump_20270301 --details files.tsv";

#[derive(Debug, Subcommand)]
pub(crate) enum VoCommand {
    /// Lists the VOs with their areas, and who may read and write there.
    List,
    /// Adds a VO, or replaces all its settings except its further areas.
    Set(SetArguments),
    /// Gives a VO a further area, or replaces the settings of one.
    SetArea {
        /// The name of the area, which the space report shows.
        name: String,
        /// The name of the VO.
        #[arg(long)]
        vo: String,
        /// Where the area is. The group that owns the bucket gives it its readers, writers and quota.
        #[arg(long, value_name = "BUCKET[/PREFIX]")]
        path: String,
        /// Let a writer of the bucket change the area only if it is a writer in this group too.
        #[arg(long, value_name = "GROUP")]
        only_writers_of: Option<String>,
    },
    /// Removes a further area of a VO. Its data stays.
    RemoveArea {
        /// The name of the area.
        name: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Prints the used and total space of each area, as a WLCG storage resource report (SRR) in JSON.
    Report,
    /// Lists the files that an area, or a folder in it, has at one moment.
    Dump(DumpArguments),
    /// Removes a VO. Its group, its data and the accounts of its members stay.
    Remove {
        name: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct SetArguments {
    /// The name of the VO, exactly as in its VOMS attributes.
    name: String,
    /// Where the VO stores its data. A group must own the bucket.
    #[arg(long, value_name = "BUCKET[/PREFIX]")]
    area: String,
    /// The issuer of the VO's WLCG tokens, exactly as in their claim `iss`.
    #[arg(long, value_name = "URL")]
    issuer: Option<String>,
    /// An audience to accept besides the URLs of the site; may be given several times.
    #[arg(long = "audience", value_name = "AUDIENCE", requires = "issuer")]
    audiences: Vec<String>,
    /// The paths in the VO's tokens begin with the bucket, and are not relative to the area. VOs that share an issuer need this.
    #[arg(long, requires = "issuer")]
    full_paths: bool,
    /// Give the holders of a proxy with this FQAN a personal account at once; may be given several times.
    #[arg(long, value_name = "FQAN")]
    admit: Vec<String>,
    /// Let the holders of a proxy with this FQAN ask for an account; may be given several times.
    #[arg(long, value_name = "FQAN")]
    approve: Vec<String>,
    /// Let everybody with a trusted certificate ask for an account, also in a browser.
    #[arg(long)]
    approve_all: bool,
    #[command(flatten)]
    accounts: NewAccountArguments,
}

impl SetArguments {
    fn into_request(self) -> SetVo {
        let mut rules = self.accounts.rules(self.admit, false, false);
        rules.extend(self.accounts.rules(self.approve, self.approve_all, true));
        SetVo {
            vo: Vo {
                name: self.name,
                area: self.area,
                issuer: self.issuer,
                audiences: self.audiences,
                rules,
                full_paths: self.full_paths,
            },
        }
    }
}

impl VoCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::List => out.print(&client.call(&ListVos {}).await?, vos_text),
            Self::Set(arguments) => {
                if let Some(url) = &arguments.issuer {
                    test_issuer(client, url).await?;
                }
                out.print(&client.call(&arguments.into_request()).await?, vos_text)
            }
            Self::SetArea { name, vo, path, only_writers_of } => {
                out.print(&client.call(&SetArea { name, vo, path, only_writers_of }).await?, vos_text)
            }
            Self::RemoveArea { name, yes } => {
                if !yes {
                    let effect = format!(
                        "The data of {name} stays, and all writers of its bucket can then change it."
                    );
                    confirm(&effect, &format!("remove {name}"))?;
                }
                out.print(&client.call(&RemoveArea { name }).await?, |removed| {
                    format!("Area {} is removed.\n", removed.deleted)
                })
            }
            Self::Dump(arguments) => arguments.run(|path| DumpArea { path }, client, out).await,
            Self::Report => out.print(&client.call(&GetStorageReport {}).await?, |report| {
                format!("{:#}\n", serde_json::json!(report))
            }),
            Self::Remove { name, yes } => {
                if !yes {
                    let effect = format!(
                        "This site will refuse the tokens and VOMS attributes of {name}, and forget its areas."
                    );
                    confirm(&effect, &format!("remove {name}"))?;
                }
                out.print(&client.call(&RemoveVo { name }).await?, |removed| {
                    format!("VO {} is removed.\n", removed.deleted)
                })
            }
        }
    }
}

fn vos_text(all: &Vos) -> String {
    let port = all.grid_url.clone().unwrap_or_else(|| "none on this node (grid.listen)".to_owned());
    let site = labelled([("grid port", port), ("audiences", list(&all.audiences))]);
    all.vos.iter().map(|vo| vo_text(vo) + "\n").chain([site]).collect()
}

fn vo_text(details: &VoDetails) -> String {
    let Vo { name, area, issuer, audiences, rules, full_paths } = &details.settings;
    let proxies =
        if details.has_voms_server { "accepted" } else { "not accepted: grid.voms_dir has no .lsc file" };
    let mut lines = vec![
        ("VO", name.clone()),
        ("area", area.clone()),
        ("group", details.group.clone().unwrap_or_else(|| "deleted".to_owned())),
        ("VOMS proxies", proxies.to_owned()),
        ("token issuer", issuer.clone().unwrap_or_else(|| "none".to_owned())),
    ];
    lines.extend(full_paths.then(|| ("token paths", "begin with the bucket".to_owned())));
    lines.extend(audiences.iter().map(|audience| ("audience", audience.clone())));
    lines.extend([("readers", list(&details.readers)), ("writers", list(&details.writers))]);
    lines.extend(rules.iter().map(|rule| ("enrolment", rule_text(rule))));
    for area in &details.further_areas {
        let condition =
            area.only_writers_of.as_ref().map(|group| format!(", if also writers in the group {group}"));
        lines.extend([
            ("further area", format!("{} at {}", area.name, area.path)),
            ("  readers", list(&area.readers)),
            ("  writers", list(&area.writers) + &condition.unwrap_or_default()),
        ]);
    }
    labelled(lines)
}
