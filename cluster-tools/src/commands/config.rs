//! `mucuractl config`: shows and changes the settings that hold for all nodes of the site.

use anyhow::Context as _;
use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::config::{ChangeSetting, ListSettings, Setting, Settings};

use crate::output::Output;
use crate::table::Table;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl config
  mucuractl config get storage.scrub_days
  mucuractl config set storage.scrub_days 60
  mucuractl config unset storage.scrub_days";

#[derive(Debug, clap::Args)]
pub(crate) struct ConfigArguments {
    #[command(subcommand)]
    command: Option<ConfigCommand>,
}

#[derive(Debug, Subcommand)]
enum ConfigCommand {
    /// Lists all settings. This is the default command.
    List,
    /// Shows the value and the description of a setting.
    Get { name: String },
    /// Changes a setting on all nodes at once.
    Set { name: String, value: String },
    /// Resets a setting to its default.
    Unset { name: String },
}

impl ConfigArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let (name, value) = match self.command.unwrap_or(ConfigCommand::List) {
            ConfigCommand::List => return out.print(&client.call(&ListSettings {}).await?, list),
            ConfigCommand::Get { name } => {
                let all = client.call(&ListSettings {}).await?.settings;
                let setting = all.into_iter().find(|setting| setting.name == name);
                return out.print(
                    &setting.with_context(|| {
                        format!("there is no setting {name}; `mucuractl config` lists all settings")
                    })?,
                    details,
                );
            }
            ConfigCommand::Set { name, value } => (name, Some(value)),
            ConfigCommand::Unset { name } => (name, None),
        };
        let changed = client.call(&ChangeSetting { name, value }).await?;
        out.print(&changed, |setting| format!("{} is now {}.\n", setting.name, setting.value))
    }
}

fn list(all: &Settings) -> String {
    let mut table = Table::new(&["SETTING", "VALUE", "DEFAULT"]);
    for setting in &all.settings {
        table.row([setting.name.clone(), setting.value.clone(), setting.default.clone()]);
    }
    format!("{table}`mucuractl config get SETTING` describes a setting.\n")
}

fn details(setting: &Setting) -> String {
    let Setting { name, value, default, allowed, about } = setting;
    format!("{name} = {value}\n{about}\nDefault: {default}. Allowed: {allowed}.\n")
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;

    use super::*;

    #[test]
    fn a_setting_shows_its_value_and_what_it_does() {
        let all = ListSettings::example().1;
        assert!(list(&all).contains("storage.scrub_days     60       30"), "{}", list(&all));
        let text = details(&all.settings[0]);
        assert!(text.starts_with("storage.scrub_days = 60\nDays within which"), "{text}");
    }
}
