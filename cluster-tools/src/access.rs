//! Finds the admin URLs and the keys of the site: in arguments, the environment, or a profile file.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail};
use mucura_s3_wire::sigv4::Credentials;
use serde::Deserialize;

use crate::cli::AccessArguments;

#[derive(Clone, Debug)]
pub(crate) struct Access {
    /// URLs of the admin API, tried in turn; at least one.
    pub(crate) admin: Vec<String>,
    pub(crate) credentials: Credentials,
}

/// The contents of a profile file.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Profile {
    admin: Vec<String>,
    access_key: Option<String>,
    secret_key: Option<String>,
}

impl Access {
    /// Arguments come before the environment, and the environment before the profile file.
    pub(crate) fn find(arguments: &AccessArguments) -> anyhow::Result<Self> {
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let profile = match &arguments.profile {
            Some(path) => Profile::read(path)?,
            None => match default_profile().filter(|path| path.exists()) {
                Some(path) => Profile::read(&path)?,
                None => Profile::default(),
            },
        };
        let (access, secret) = (variable("MUCURA_ACCESS_KEY"), variable("MUCURA_SECRET_KEY"));
        Self::of(arguments.admin.as_deref(), access, secret, profile)
    }

    fn of(
        admin: Option<&str>,
        access_key: Option<String>,
        secret_key: Option<String>,
        profile: Profile,
    ) -> anyhow::Result<Self> {
        let admin: Vec<String> = match admin {
            Some(urls) => {
                urls.split(',').map(str::trim).filter(|url| !url.is_empty()).map(str::to_owned).collect()
            }
            None => profile.admin,
        };
        if admin.is_empty() {
            bail!(
                "no admin URL is configured: use --admin URL, set MUCURA_ADMIN, or create a profile file (see --help)"
            );
        }
        for url in &admin {
            if !url.starts_with("https://") {
                bail!("admin URL {url:?} does not begin with https://");
            }
        }
        let access_key = access_key.or(profile.access_key).context("no access key: set MUCURA_ACCESS_KEY")?;
        let secret_key = secret_key.or(profile.secret_key).context("no secret key: set MUCURA_SECRET_KEY")?;
        Ok(Self { admin, credentials: Credentials { access_key, secret_key, session_token: None } })
    }
}

impl Profile {
    fn read(path: &Path) -> anyhow::Result<Self> {
        let text = crate::text_file::read(path)
            .with_context(|| format!("read the profile file {}", path.display()))?;
        // The parser's own message quotes the line or the value, which may be the secret key.
        toml::from_str(&text).map_err(|error: toml::de::Error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            let (path, line) = (path.display(), before.matches('\n').count() + 1);
            anyhow!("profile file {path}, line {line}: expected admin = [\"URL\"], access_key = \"KEY\" or secret_key = \"KEY\"")
        })
    }
}

fn default_profile() -> Option<PathBuf> {
    Some(config_dir()?.join("profile.toml"))
}

/// The directory of this program's files; `None` if the user has no home directory.
pub(crate) fn config_dir() -> Option<PathBuf> {
    let config = std::env::var_os("XDG_CONFIG_HOME").filter(|dir| !dir.is_empty()).map(PathBuf::from);
    let config = config.or_else(|| Some(PathBuf::from(std::env::var_os("HOME")?).join(".config")))?;
    Some(config.join("mucura"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn profile(text: &str) -> anyhow::Result<Profile> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("profile.toml");
        std::fs::write(&path, text).unwrap();
        Profile::read(&path)
    }

    #[test]
    fn arguments_and_environment_come_before_the_profile() {
        let text = "admin = [\"https://p:1\"]\naccess_key = \"pa\"\nsecret_key = \"ps\"\n";
        let access = Access::of(None, None, None, profile(text).unwrap()).unwrap();
        assert_eq!((access.admin[0].as_str(), access.credentials.access_key.as_str()), ("https://p:1", "pa"));
        let given =
            Access::of(Some("https://a:1, https://b:1"), Some("ea".into()), None, profile(text).unwrap())
                .unwrap();
        assert_eq!(given.admin, ["https://a:1", "https://b:1"]);
        assert_eq!(given.credentials.access_key, "ea");
        assert_eq!(given.credentials.secret_key, "ps");
    }

    #[test]
    fn an_error_gives_the_line_of_a_secret_but_not_the_secret() {
        for line in
            ["secret_key = 31415926", "secret_key = x31415926", "admin = \"31415926\"", "x31415926 = 1"]
        {
            let error =
                format!("{:#}", profile(&format!("\u{feff}access_key = \"a\"\r\n{line}\r\n")).unwrap_err());
            assert!(error.contains("line 2") && !error.contains("31415926"), "{error}");
        }
    }

    #[test]
    fn an_error_names_the_setting_that_is_missing_or_misspelt() {
        let error = |result: anyhow::Result<Access>| format!("{:#}", result.unwrap_err());
        assert!(error(Access::of(None, None, None, Profile::default())).contains("--admin"));
        assert!(
            error(Access::of(Some("https://a"), None, None, Profile::default()))
                .contains("MUCURA_ACCESS_KEY")
        );
        assert!(error(Access::of(Some("a:1"), None, None, Profile::default())).contains("https://"));
        assert!(profile("acces_key = \"x\"\n").is_err());
    }
}
