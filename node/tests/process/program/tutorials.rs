//! Runs the `sh` blocks of the README and of the guides, each page in one shell in an empty directory.
//!
//! `cargo run --release --` stands for the built program, and other `cargo` lines are left out. A `stakehold dev`
//! line starts the cluster in the background, on reserved ports that replace the default ones in later commands.

use std::{fs, io::Write as _, os::unix::process::CommandExt as _};

use rustix::process::kill_process_group;

use super::{pages::root, *};

const PAGE_TIME_MAX: Duration = Duration::from_secs(300);

#[test]
fn the_commands_of_the_readme_work() {
    let output = follow(&fs::read_to_string(root().join("README.md")).unwrap());
    assert!(output.contains("1020.00"), "the backer has not won 20.00: {output}");
}

#[test]
fn the_commands_of_getting_started_work() {
    let page = fs::read_to_string(root().join("docs/getting-started.md")).unwrap();
    let output = follow(&page);
    if !has_curl() {
        // Not `eprintln!`, which the test runner hides for a passing test.
        std::io::stderr().write_all(b"curl is not installed: the curl commands of the manual are skipped\n").unwrap();
        return;
    }
    for promised in [r#""matched":1000"#, "119.00"] {
        assert!(page.contains(promised) && output.contains(promised), "no {promised} in {output}");
    }
}

#[test]
fn the_commands_of_a_traders_day_work() {
    let page = fs::read_to_string(root().join("docs/traders-day.md")).unwrap();
    let output = follow(&page);
    assert!(page.contains("1044.10") && output.contains("1044.10") && output.contains("feed silent"), "{output}");
    assert!(output.contains("keeps its newer one"), "{output}");
}

#[test]
#[should_panic(expected = "a command of the page failed")]
fn a_wrong_command_fails_its_page_even_in_a_pipeline() {
    follow("```sh\nstakehold --no-such-flag | cat\nstakehold --version\n```");
}

fn has_curl() -> bool {
    Command::new("curl").arg("--version").output().is_ok()
}

/// Runs a page, and returns what its commands printed.
fn follow(page: &str) -> String {
    let (scratch, ports) = (tempfile::tempdir().unwrap(), Ports::reserve().unwrap());
    let file = |name: &str| scratch.path().join(name);
    let read = |name: &str| fs::read_to_string(file(name)).unwrap_or_default();
    fs::create_dir(file("work")).unwrap();
    let bin = crate::support::program().parent().unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-eux", "-c", &script(page, &ports)]).current_dir(file("work")).process_group(0);
    shell.env_clear().env("PATH", format!("{}:{}", bin.display(), std::env::var("PATH").unwrap()));
    shell.env("SCRATCH", scratch.path()).stdin(Stdio::null());
    shell.stdout(fs::File::create(file("output")).unwrap()).stderr(fs::File::create(file("trace")).unwrap());
    let (mut shell, since) = (shell.spawn().unwrap(), Instant::now());
    while shell.try_wait().unwrap().is_none() {
        if since.elapsed() > PAGE_TIME_MAX {
            kill_process_group(Pid::from_child(&shell), Signal::KILL).unwrap();
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    let (output, log) = (read("output"), read("dev.log"));
    let passed = shell.wait().unwrap().success() && !file("failed").exists();
    assert!(passed, "a command of the page failed:\n{}\n{output}\n{log}", read("trace"));
    assert!(operation::warnings(&log).is_empty(), "{log}");
    output
}

fn script(page: &str, ports: &Ports) -> String {
    // `sh -e` does not notice a failure on the left of a pipe, so failures are also recorded in a file.
    let checked = |name| format!(r#"{name}() {{ command {name} "$@" || {{ : > "$SCRATCH/failed"; return 1; }}; }}"#);
    let mut script = vec![checked("stakehold"), if has_curl() { checked("curl") } else { "curl() { :; }".into() }];
    let blocks = page.split("```sh\n").skip(1).filter_map(|rest| rest.split("```").next());
    for line in blocks.flat_map(str::lines) {
        let line = line.replace("cargo run --release -- ", "stakehold ");
        if line.starts_with("stakehold dev") {
            script.push(in_background(line.split('#').next().unwrap(), ports.first()));
        } else if !line.starts_with("cargo ") {
            let moved = |line: String, n| line.replace(&format!(":{}", 8081 + n), &format!(":{}", ports.first() + n));
            script.push((0..Ports::COUNT).fold(line, moved));
        }
    }
    script.join("\n")
}

/// Starts `dev`, waits until it is ready, and stops it when the shell exits.
fn in_background(dev: &str, port: u16) -> String {
    format!(
        r#"env {dev} --http-port {port} --quic-port {port} --info "$SCRATCH/ready" > "$SCRATCH/dev.log" 2>&1 &
dev_pid=$!
trap 'kill $dev_pid && wait $dev_pid || exit 1' EXIT
until [ -e "$SCRATCH/ready" ]; do kill -0 $dev_pid; sleep 1; done"#
    )
}
