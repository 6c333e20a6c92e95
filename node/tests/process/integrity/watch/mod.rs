//! `stakehold watch`: the detectors on written events, the commands, and the process.

mod accounts;
mod betting;
mod commands;
mod journal;
mod live;
mod recovery;
mod state;

use std::{
    path::Path,
    process::{Child, Command, Output, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};

use crate::support::{PROGRAM, found};

fn stakehold(directory: &Path, args: &[&str]) -> Command {
    let mut command = Command::new(PROGRAM);
    command.args(args).env_clear().current_dir(directory);
    command
}

/// The standard error of a command that must fail.
fn failure(output: Output) -> String {
    let error = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{error}");
    error
}

struct Running(Child);

impl Running {
    fn start(command: &mut Command) -> Self {
        Self(command.stdout(Stdio::null()).spawn().unwrap())
    }

    async fn stop(mut self) {
        kill_process(Pid::from_child(&self.0), Signal::TERM).unwrap();
        let status = found("the process ends", async || self.0.try_wait().unwrap()).await;
        assert!(status.success(), "{status}");
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // In a passing test, the process has usually exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
