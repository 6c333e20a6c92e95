//! Groups the commands in `--help` by task, which clap cannot do by itself.

use clap::Command;

/// Headings, each with the names of its commands.
pub(super) type Groups = [(&'static str, &'static [&'static str])];

/// The widest line of any help text.
pub(super) const WIDTH_MAX: usize = 100;

/// Lists the subcommands under the headings of `groups`, and the options under `options_heading`.
///
/// Scripts read the list, so it stays one block under `Commands:` in which only a command starts in the third column.
pub(super) fn apply(command: Command, groups: &Groups, options_heading: &str) -> Command {
    let names = || groups.iter().flat_map(|(_, names)| *names);
    let summaries = names().filter_map(|name| {
        let full = command.find_subcommand(name)?;
        let aliases: String = full.get_visible_aliases().map(|alias| format!(" [alias: {alias}]")).collect();
        Some(Command::new(name).about(format!("{}{aliases}", full.get_about()?)))
    });
    let mut list = Command::default().max_term_width(WIDTH_MAX).help_template("{subcommands}").subcommands(summaries);
    let margin = " ".repeat(names().map(|name| name.len()).max().unwrap_or(0) + 4);
    let style = *command.get_styles().get_header();

    let mut headings =
        groups.iter().flat_map(|(heading, names)| (0..names.len()).map(move |n| (n == 0).then_some(heading)));
    let mut text = String::new();
    for line in list.render_help().ansi().to_string().lines() {
        let is_command = !line.is_empty() && !line.starts_with("   ");
        if is_command && let Some(heading) = headings.next().flatten() {
            let gap = if text.is_empty() { "" } else { "  \n" };
            text += &format!("{gap}{margin}{style}{}{style:#}\n", heading.to_uppercase());
        }
        text += &format!("{line}\n");
    }
    command.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{style}Commands:{style:#}\n{text}\n\
         {style}{options_heading}:{style:#}\n{{options}}{{after-help}}"
    ))
}
