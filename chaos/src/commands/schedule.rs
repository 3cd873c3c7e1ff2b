//! `mucura-chaos schedule`: the systemd units that hold a drill every month.

use std::path::{Path, PathBuf};

use anyhow::Context as _;

use super::{Usage, print};
use crate::{Drill, DrillPlan, Inventory, Programs};

pub(crate) const EXAMPLES: &str = "Example:
  mucura-chaos schedule lose-leader --inventory /etc/mucura/inventory.toml --write /etc/systemd/system
  systemctl enable --now mucura-drill-lose-leader.timer

The reports are written to /var/lib/mucura-drills. If a drill does not pass, its service is left in the failed state.";

#[derive(Debug, clap::Args)]
pub(crate) struct ScheduleArguments {
    /// A name from `mucura-chaos list`, or a file NAME.toml that describes a drill
    #[arg(default_value = "lose-leader")]
    drill: String,
    /// Run the drill on the real sites that this file describes [default: on a testbed]
    #[arg(long, value_name = "FILE")]
    inventory: Option<PathBuf>,
    /// The schedule, in the format of systemd's OnCalendar. The default is the first Tuesday of each month,
    /// in office hours
    #[arg(long, default_value = "Tue *-*-01..07 10:00")]
    calendar: String,
    /// Write the two units into this directory instead of printing them
    #[arg(long, value_name = "DIR")]
    write: Option<PathBuf>,
}

pub(crate) fn run(arguments: &ScheduleArguments) -> anyhow::Result<()> {
    for (name, text) in units(arguments).map_err(Usage)? {
        match &arguments.write {
            None => print(format!("# /etc/systemd/system/{name}\n{text}"))?,
            Some(folder) => {
                let path = folder.join(name);
                std::fs::write(&path, text).with_context(|| format!("write {}", path.display()))?;
                print(format!("Wrote {}", path.display()))?;
            }
        }
    }
    Ok(())
}

fn units(arguments: &ScheduleArguments) -> anyhow::Result<[(String, String); 2]> {
    let plan = DrillPlan::new(Drill::find(&arguments.drill)?, 0, 1, Programs::default())?;
    let (name, calendar) = (&plan.drill.name, &arguments.calendar);
    let drill = if *name == arguments.drill { name.clone() } else { word(arguments.drill.as_ref())? };
    let mut command =
        format!("{} run {drill} --reports /var/lib/mucura-drills", word(&std::env::current_exe()?)?);
    if let Some(path) = &arguments.inventory {
        Inventory::read(path, None)?.allow(&plan)?;
        command += &format!(" --inventory {}", word(path)?);
    }
    let service = format!(
        "[Unit]
Description=Mucura drill {name}
Wants=network-online.target
After=network-online.target

[Service]
Type=oneshot
ExecStart={command}
StateDirectory=mucura-drills
TimeoutStartSec=4h
# Only the drill is told to stop, and it gets the time to undo its fault.
KillMode=mixed
TimeoutStopSec=10min
"
    );
    let timer = format!(
        "[Unit]
Description=Monthly Mucura drill {name}

[Timer]
# A missed drill is not run later, because that could be during a real outage.
OnCalendar={calendar}

[Install]
WantedBy=timers.target
"
    );
    Ok([("service", service), ("timer", timer)]
        .map(|(kind, text)| (format!("mucura-drill-{name}.{kind}"), text)))
}

/// An absolute path as one word of a command in a unit file.
fn word(path: &Path) -> anyhow::Result<String> {
    Ok(format!("{:?}", std::path::absolute(path)?).replace('%', "%%").replace('$', "$$"))
}
