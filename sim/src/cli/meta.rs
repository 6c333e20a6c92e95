//! `sim meta`: checks that a run depends only on its plan.

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    ffi::OsString,
    path::Path,
};

use anyhow::{Context, Result, bail};
use clap::Args;

use super::{
    NONDETERMINISM, OK, diff,
    pool::{Done, Pool},
    run::What,
};
use crate::overlay;

#[derive(Debug, Args)]
pub struct MetaArgs {
    /// Number of seeds; each runs twice, in separate processes.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Number of parallel processes; defaults to the number of cores.
    #[arg(long)]
    jobs: Option<usize>,
    #[command(flatten)]
    what: What,
}

pub fn meta(args: &MetaArgs) -> Result<u8> {
    let last = args.from.checked_add(args.seeds).context("there are not so many seeds: choose a smaller --from")?;
    overlay::require_for(args.what.bug()?)?;
    let mut waiting = (args.from..last).flat_map(|seed| [seed; 2]);
    let mut pool = Pool::new(args.jobs);
    let mut digests = BTreeMap::new();
    loop {
        while pool.has_room()
            && let Some(seed) = waiting.next()
        {
            pool.start(seed, arguments(seed, args, None))?;
        }
        let Some(done) = pool.next()? else { break };
        let (seed, second) = (done.key, digest(&done)?);
        match digests.get(&seed) {
            None => {
                digests.insert(seed, second);
            }
            Some(first) if *first == second => println!("seed {seed}: {first} twice"),
            Some(first) => {
                println!("seed {seed}: {first} and {second}");
                first_difference(seed, args)?;
                return Ok(NONDETERMINISM);
            }
        }
    }
    let different: BTreeSet<_> = digests.values().collect();
    if different.len() != digests.len() {
        println!("different seeds gave the same trace");
        return Ok(NONDETERMINISM);
    }
    println!("{} seeds, each the same in two processes, all different", args.seeds);
    Ok(OK)
}

fn arguments(seed: u64, args: &MetaArgs, trace: Option<&Path>) -> Vec<OsString> {
    let text = format!("run --seed {seed} {}", args.what.arguments());
    let mut arguments: Vec<OsString> = text.split_whitespace().map(OsString::from).collect();
    arguments.extend(trace.into_iter().flat_map(|path| ["--trace".into(), path.into()]));
    arguments
}

/// The trace's hash, as a process of its own has printed it.
fn digest(done: &Done<u64>) -> Result<String> {
    let Some((_, digest)) = done.out.lines().find_map(|line| line.rsplit_once("trace ")) else {
        bail!("seed {} printed no trace: {}{}", done.key, done.out, done.err);
    };
    Ok(digest.to_owned())
}

fn first_difference(seed: u64, args: &MetaArgs) -> Result<()> {
    let dir = env::temp_dir();
    let paths = [1, 2].map(|n| dir.join(format!("sim-meta-{}-{n}", std::process::id())));
    let mut pool = Pool::new(Some(paths.len()));
    for path in &paths {
        pool.start(seed, arguments(seed, args, Some(path)))?;
    }
    while let Some(done) = pool.next()? {
        // One that did not run to its end has no trace to compare, and says why.
        digest(&done)?;
    }
    let [a, b] = [std::fs::read_to_string(&paths[0])?, std::fs::read_to_string(&paths[1])?];
    for path in &paths {
        std::fs::remove_file(path)?;
    }
    println!("{}", compared(&a, &b, &format!("sim meta --from {seed} --seeds 1 {}", args.what.arguments())));
    Ok(())
}

/// What the traces of two more runs say of a seed that gave two.
fn compared(a: &str, b: &str, again: &str) -> String {
    diff::lines(a, b).unwrap_or_else(|| {
        format!("run twice more, it gave the same trace both times: it differs only now and then\nagain: {again}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traces_that_agree_the_next_time_are_said_to() {
        let said = compared("a\nb\n", "a\nb\n", "sim meta");
        assert_eq!(
            said,
            "run twice more, it gave the same trace both times: it differs only now and then\nagain: sim meta"
        );
        assert_eq!(
            compared("a\n", "a\nb\n", "sim meta"),
            "the first difference is in line 2\n    a\nA   (ends here)\nB   b"
        );
    }
}
