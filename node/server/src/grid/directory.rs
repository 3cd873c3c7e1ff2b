//! Reads the trust directory and the VOMS directory. All functions here block.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use mucura_grid::{Trust, TrustFiles, is_trust_file};
use mucura_runtime::{RealDisk, WatchedEntry, list_watched, read_file};

use crate::config::GridSettings;
use crate::reload::Fingerprint;

/// The CRLs of large CAs have some megabytes.
const TOTAL_BYTES_MAX: usize = 256 << 20;

#[derive(Clone, Debug)]
pub(crate) struct Directories {
    authorities: PathBuf,
    voms: Option<PathBuf>,
    rejects_expired_crls: bool,
}

impl Directories {
    pub(crate) fn of(settings: &GridSettings) -> Option<Self> {
        let set = |path: &PathBuf| (!path.as_os_str().is_empty()).then(|| path.clone());
        Some(Self {
            authorities: set(&settings.ca_dir)?,
            voms: set(&settings.voms_dir),
            rejects_expired_crls: settings.reject_expired_crls == 1,
        })
    }

    /// The files that count, each with its VO if it is an `.lsc` file.
    fn files(&self) -> anyhow::Result<Vec<(Option<String>, WatchedEntry)>> {
        let authorities = list(&self.authorities)?.into_iter().filter(|file| is_trust_file(&file.name));
        let mut files: Vec<_> = authorities.map(|file| (None, file)).collect();
        let vos = self.voms.as_deref().map(list).transpose()?.unwrap_or_default();
        for vo in vos.into_iter().filter(|vo| vo.is_dir) {
            let servers = list(&vo.path)?.into_iter().filter(|file| file.name.ends_with(".lsc"));
            files.extend(servers.map(|file| (Some(vo.name.clone()), file)));
        }
        files.retain(|(_, file)| !file.is_dir);
        Ok(files)
    }

    /// Changes whenever a file does. The files are too large to be read for each check.
    pub(crate) fn fingerprint(&self) -> anyhow::Result<Fingerprint> {
        let describe =
            |(_, file): (_, WatchedEntry)| format!("{:?} {} {:?}", file.path, file.len, file.version);
        let lines: Vec<String> = self.files()?.into_iter().map(describe).collect();
        Ok(Fingerprint::contents(lines.iter().map(String::as_bytes)))
    }

    /// Fails if any file cannot be read, because a CA must not be trusted without its CRL.
    pub(crate) fn read(&self) -> anyhow::Result<Trust> {
        let (listed, mut files) = (self.files()?, TrustFiles::default());
        let bytes: u64 = listed.iter().map(|(_, file)| file.len).sum();
        ensure!(
            bytes <= TOTAL_BYTES_MAX as u64,
            "the files in {} have more than 256 MiB",
            self.authorities.display()
        );
        for (vo, WatchedEntry { name, path, .. }) in listed {
            let content = read_file(&RealDisk, &path, TOTAL_BYTES_MAX)
                .with_context(|| format!("read {}", path.display()))?;
            match vo {
                Some(vo) => files.voms_servers.insert((vo, name), content),
                None => files.authorities.insert(name, content),
            };
        }
        let mut trust = Trust::read(&files);
        trust.rejects_expired_crls = self.rejects_expired_crls;
        Ok(trust)
    }
}

fn list(dir: &Path) -> anyhow::Result<Vec<WatchedEntry>> {
    list_watched(dir).with_context(|| format!("list {}", dir.display()))
}
