//! A check of `--help`, shared by the node and the simulator.

/// Asserts that every command and argument has help text, and that clap's own checks pass.
pub fn is_complete(mut program: clap::Command) {
    program.build();
    program.clone().debug_assert();
    let (mut missing, mut left) = (Vec::new(), vec![program]);
    while let Some(command) = left.pop() {
        if command.get_about().is_none() {
            missing.push(command.get_name().to_owned());
        }
        let undocumented = command.get_arguments().filter(|argument| argument.get_help().is_none());
        missing.extend(undocumented.map(|argument| format!("{} {}", command.get_name(), argument.get_id())));
        left.extend(command.get_subcommands().cloned());
    }
    assert!(missing.is_empty(), "no help for {missing:?}");
}
