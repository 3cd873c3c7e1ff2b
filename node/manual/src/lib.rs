//! The commands with which each program writes its own shell completion and man pages.
//!
//! Invariant: both are generated from the program's command line definition, like `--help`.

use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::{Command, Subcommand};
use clap_complete::Shell;

#[derive(Debug, Subcommand)]
pub enum ManualCommand {
    /// Prints a completion script for a shell. The packages install the scripts for bash and zsh.
    Completion {
        /// The shell that will load the script.
        shell: Shell,
    },
    /// Writes a man page for the program and for each of its commands.
    #[command(hide = true)]
    ManPages {
        /// An existing directory for the pages.
        dir: PathBuf,
    },
}

impl ManualCommand {
    /// Runs the command for the given program.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn run(self, mut program: Command) -> io::Result<()> {
        match self {
            Self::Completion { shell } => {
                // The generator panics if it cannot write, so it gets a buffer instead of standard output.
                let (name, mut script) = (program.get_name().to_owned(), Vec::new());
                clap_complete::generate(shell, &mut program, name, &mut script);
                match io::stdout().write_all(&script) {
                    Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
                    written => written,
                }
            }
            Self::ManPages { dir } => {
                clap_mangen::generate_to(add_second_names(indent_examples(program)), dir)
            }
        }
    }
}

/// A man page joins all lines of a paragraph, unless they are indented. The examples must keep their lines.
fn indent_examples(command: Command) -> Command {
    let examples = command.get_after_help().map(|text| format!(" {}", text.to_string().replace('\n', "\n ")));
    let command = match examples {
        Some(examples) => command.after_help(examples),
        None => command,
    };
    command.mut_subcommands(indent_examples)
}

/// Turns each visible alias into a command of its own, so that it gets a page too.
fn add_second_names(command: Command) -> Command {
    let command = command.mut_subcommands(add_second_names);
    let copies: Vec<Command> = command
        .get_subcommands()
        .flat_map(|original| {
            original.get_visible_aliases().map(|alias| original.clone().name(alias.to_owned()))
        })
        .collect();
    command.subcommands(copies).mut_subcommands(|subcommand| subcommand.visible_alias(None))
}
