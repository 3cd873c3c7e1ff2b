//! Finds the metadata copies and backups from which a site can be rebuilt, and chooses one.

use std::path::{Path, PathBuf};

use anyhow::ensure;
use mucura_member::SiteCopy;
use mucura_runtime::Runtime;
use mucura_s3_wire::time::iso8601;
use mucura_types::text::escape_lines;

use crate::formats;

#[derive(Default)]
pub(crate) struct Sources {
    /// The newest comes first.
    pub(crate) copies: Vec<SiteCopy>,
    /// Why other files cannot be used.
    pub(crate) unusable: Vec<String>,
}

pub(crate) struct Choice {
    pub(crate) copy: SiteCopy,
    /// Lists all sources for the operator.
    pub(crate) table: String,
    pub(crate) warnings: Vec<String>,
}

impl Sources {
    /// Reads and verifies the copies in these drives, directories or files.
    pub(crate) async fn find(runtime: &Runtime, places: &[PathBuf]) -> anyhow::Result<Self> {
        formats::check_all(runtime, places).await?;
        let mut sources = Self::default();
        for place in places {
            for found in SiteCopy::list(runtime, place.clone()).await? {
                match found {
                    Ok(copy) => sources.copies.push(copy),
                    Err(reason) => sources.unusable.push(reason),
                }
            }
        }
        sources.sort();
        Ok(sources)
    }

    fn sort(&mut self) {
        self.copies.sort_by_key(|copy| std::cmp::Reverse(copy.recency()));
    }

    pub(crate) fn table(&self, now_ms: u64) -> String {
        let row = |[site, time, entry, age, state, path]: [&str; 6]| {
            format!("{site:<20} {time:<26} {entry:>12} {age:>9}  {state:<8} {path}")
        };
        let mut lines = Vec::from_iter(
            self.copies.first().map(|_| row(["SITE", "LAST CHANGE", "LOG ENTRY", "AGE", "STATE", "COPY"])),
        );
        for copy in &self.copies {
            let (time, age) = match copy.last_change().0 {
                // A copy from before the first change has no time.
                0 => ("unknown".to_owned(), "-".to_owned()),
                at_ms => (iso8601(at_ms), age(now_ms.saturating_sub(at_ms) / 1000)),
            };
            let (entry, state) =
                (copy.position().1.to_string(), copy.damage().map_or("intact", |_| "damaged"));
            lines.push(row([copy.site_name(), &time, &entry, &age, state, &copy.path().to_string_lossy()]));
        }
        lines.extend(self.unusable.iter().map(|reason| format!("Cannot be used: {reason}")));
        escape_lines(&lines.join("\n")).into_owned()
    }
}

fn age(seconds: u64) -> String {
    match seconds {
        ..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        7200..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86_400),
    }
}

impl Choice {
    /// Takes the newest copy in the place that the operator has named, or else on the drives.
    pub(crate) async fn make(
        runtime: &Runtime,
        named: Option<&Path>,
        drives: &[PathBuf],
    ) -> anyhow::Result<Self> {
        let places = named.map_or_else(|| drives.to_vec(), |place| vec![place.to_owned()]);
        let mut sources = Sources::find(runtime, &places).await?;
        let reasons = String::from_iter(sources.unusable.iter().map(|reason| format!(": {reason}")));
        ensure!(!sources.copies.is_empty(), "no usable metadata copy was found{reasons}");
        let chosen = sources.copies[0].path().to_owned();
        // A drive that cannot be read must not prevent a rebuild from a backup.
        for drive in drives.iter().filter(|_| named.is_some()) {
            match Sources::find(runtime, std::slice::from_ref(drive)).await {
                Ok(Sources { copies, unusable }) => {
                    sources.copies.extend(copies.into_iter().filter(|copy| copy.path() != chosen));
                    sources.unusable.extend(unusable);
                }
                Err(error) => sources.unusable.push(error.to_string()),
            }
        }
        sources.sort();
        let table = sources.table(runtime.clock.now_ms());
        let position = sources.copies.iter().position(|copy| copy.path() == chosen).unwrap_or(0);
        let copy = sources.copies.remove(position);
        let time = |copy: &SiteCopy| iso8601(copy.last_change().0);
        let damage =
            copy.damage().map(|damage| format!("{damage}. Its changes after {} are missing.", time(&copy)));
        let newer =
            sources.copies[..position].iter().find(|other| other.site() == copy.site()).map(|newer| {
                format!(
                    "{} is newer than the source that you named: it ends at {}.",
                    newer.path().display(),
                    time(newer)
                )
            });
        Ok(Self { table, warnings: damage.into_iter().chain(newer).collect(), copy })
    }

    pub(crate) fn text(&self) -> String {
        let warnings = String::from_iter(self.warnings.iter().map(|warning| format!("Warning: {warning}\n")));
        format!("{}\n{}", self.table, escape_lines(&warnings))
    }
}
