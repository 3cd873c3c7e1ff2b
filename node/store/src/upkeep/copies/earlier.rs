//! Keeps the copies from before a rebuild until its hold ends, because the operator may have chosen the wrong source.

use std::io;
use std::path::Path;

use mucura_runtime::Disk;
use mucura_types::Timestamp;

use super::{COPIES_DIR, Copies, EARLIER_COPIES_PREFIX};
use crate::work::StepFailed;

impl Copies {
    pub(super) async fn handle_rebuild(
        &mut self,
        rebuild: Option<(Timestamp, bool)>,
    ) -> Result<(), StepFailed> {
        if let Some((begun, has_ended)) = rebuild.filter(|_| rebuild != self.handled_rebuild) {
            self.check_mounted().await?;
            let (disk, drive) = (self.runtime.disk.clone(), self.drive.dir().to_owned());
            let change = move || {
                if has_ended {
                    remove_earlier(&*disk, &drive)?
                } else {
                    set_aside(&*disk, &drive, begun)?
                }
                disk.sync_dir(&drive)
            };
            self.on_disk(change).await?;
        }
        self.handled_rebuild = rebuild;
        Ok(())
    }
}

/// The new directory also shows that this was done, so it is created even if there are no copies.
fn set_aside(disk: &dyn Disk, drive: &Path, rebuild: Timestamp) -> io::Result<()> {
    let (copies, earlier) =
        (drive.join(COPIES_DIR), drive.join(format!("{EARLIER_COPIES_PREFIX}{}", rebuild.0)));
    if disk.exists(&copies)? && !disk.exists(&earlier)? {
        disk.rename(&copies, &earlier)
    } else {
        disk.create_dir_all(&earlier)
    }
}

fn remove_earlier(disk: &dyn Disk, drive: &Path) -> io::Result<()> {
    let is_earlier =
        |name: &str| name.strip_prefix(EARLIER_COPIES_PREFIX).is_some_and(|date| date.parse::<u64>().is_ok());
    let mut earlier = disk.list(drive)?.into_iter().filter(|entry| entry.is_dir && is_earlier(&entry.name));
    earlier.try_for_each(|entry| disk.remove_dir_all(&drive.join(entry.name)))
}
