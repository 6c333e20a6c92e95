//! `stakehold completions`: a shell's completion script, generated from the command line's definition.

use clap::{Args, CommandFactory};
use clap_complete::Shell;

use crate::cli::{Cli, print};

/// Print a completion script for a shell.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  stakehold completions bash > ~/.local/share/bash-completion/completions/stakehold
  stakehold completions zsh > ~/.zfunc/_stakehold   (a directory in $fpath)
  stakehold completions fish > ~/.config/fish/completions/stakehold.fish")]
pub struct CompletionsArgs {
    /// The shell that will load the script.
    #[arg(ignore_case = true)]
    shell: Shell,
}

/// # Errors
/// When the script cannot be printed.
pub fn run(args: &CompletionsArgs) -> Result<(), String> {
    // The generator panics on a failed write, so it writes to memory.
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "stakehold", &mut script);
    print(String::from_utf8_lossy(&script).trim_end())
}
