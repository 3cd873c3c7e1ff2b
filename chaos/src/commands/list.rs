//! `mucura-chaos list`: explains the drills, or the faults that they are made of.

use serde_json::json;

use super::print;
use crate::{Drill, FAULT_GROUPS};

#[derive(Debug, clap::Args)]
pub(crate) struct ListArguments {
    /// List the faults that drills can inject
    #[arg(long)]
    faults: bool,
    /// Print the list as JSON
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &ListArguments) -> anyhow::Result<()> {
    match (arguments.faults, arguments.json) {
        (false, false) => print(Drill::all()?.iter().map(explain).collect::<Vec<_>>().join("\n\n")),
        (false, true) => print(json!({ "drills": Drill::all()?.iter().map(described).collect::<Vec<_>>() })),
        (true, false) => print(fault_table()),
        (true, true) => {
            let faults = FAULT_GROUPS
                .into_iter()
                .flat_map(|(group, faults)| faults.iter().map(move |fault| (group, fault)));
            let faults = faults.map(|(group, fault)| {
                json!({
                    "name": fault.name, "group": group, "about": fault.about,
                    "blast_radius": fault.radius, "for_real_sites": fault.is_for_real_sites(),
                })
            });
            print(json!({ "faults": faults.collect::<Vec<_>>() }))
        }
    }
}

fn explain(drill: &Drill) -> String {
    let Drill { name, about, precondition, runbook, expected_recovery_s, limits, .. } = drill;
    let place =
        if drill.is_for_real_sites() { "on a testbed, or on real sites" } else { "on a testbed only" };
    format!(
        "{name}
  {about}
  Precondition  {precondition}
  Blast radius  {}, {place}
  Recovery      within about {expected_recovery_s} s; the drill allows {} s
  Runbook       {runbook}",
        drill.radius(),
        limits.recovery_s
    )
}

fn described(drill: &Drill) -> serde_json::Value {
    let mut json = json!(drill);
    json["blast_radius"] = json!(drill.radius());
    json["for_real_sites"] = json!(drill.is_for_real_sites());
    json
}

fn fault_table() -> String {
    let mut text = format!("{:<24}{:<22}WHAT HAPPENS\n", "FAULT", "BLAST RADIUS");
    for (group, faults) in FAULT_GROUPS {
        text += &format!("{group}\n");
        for fault in faults {
            let mark = if fault.is_for_real_sites() { '*' } else { ' ' };
            text += &format!(" {mark} {:<21}{:<22}{}\n", fault.name, fault.radius, fault.about);
        }
    }
    text + "\n* also on real sites; the others on a testbed only"
}
