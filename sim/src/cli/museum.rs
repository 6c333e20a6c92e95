//! `sim museum`: enables each mutant in turn and checks that it is caught.

use std::{
    collections::{BTreeMap, VecDeque},
    fs,
    path::Path,
};

use anyhow::{Context, Result};
use clap::Args;

use super::{
    OK, SAFETY,
    core::EPISODE,
    corpus,
    pool::Pool,
    values::{FAILURES, keep},
};
use crate::{
    museum::{
        catalogue::{self, EXHIBITS},
        exhibit::{Exhibit, Level},
        run::{self, Finding, SEEDS},
    },
    overlay,
};

const NOT_RIGHT: &str = "NOT RIGHT";

#[derive(Debug, Args)]
pub struct MuseumArgs {
    /// Test only this mutant.
    #[arg(long)]
    bug: Option<String>,
    /// Test only the mutants of the disk and core levels.
    #[arg(long, conflicts_with_all = ["bug", "note"])]
    quick: bool,
    /// List the mutants and the oracle that must catch each.
    #[arg(long)]
    list: bool,
    /// Maximum number of seeds to try per mutant.
    #[arg(long, default_value_t = 40)]
    seeds: u64,
    /// Record in the corpus the seed that caught each mutant, to try it first next time.
    #[arg(long, conflicts_with = "bug")]
    note: bool,
    /// Number of parallel processes; defaults to the number of cores.
    #[arg(long)]
    jobs: Option<usize>,
    /// Worker process: search for a seed that catches the mutant.
    #[arg(long, hide = true, requires = "bug")]
    seek: bool,
    /// Worker process: run this seed without the mutant.
    #[arg(long, hide = true, requires = "bug")]
    without: Option<u64>,
}

/// The exhibit of this name.
///
/// # Errors
/// A sentence when the museum has none.
pub fn exhibit(mistake: &str) -> Result<&'static Exhibit> {
    catalogue::find(mistake).with_context(|| format!("there is no mistake {mistake:?}: `sim museum --list` names them"))
}

pub fn museum(args: &MuseumArgs) -> Result<u8> {
    if args.list {
        for exhibit in EXHIBITS.iter() {
            println!(
                "{:<34} {:<12} {:<10?} {:<10} {}",
                exhibit.name, exhibit.layer, exhibit.level, exhibit.oracle, exhibit.what
            );
        }
        return Ok(OK);
    }
    let exhibits = match &args.bug {
        Some(name) => vec![exhibit(name)?],
        None => EXHIBITS.iter().filter(|exhibit| !args.quick || exhibit.level <= Level::Core).collect(),
    };
    overlay::require()?;
    if !args.seek && args.without.is_none() {
        return all(&exhibits, args);
    }
    // The machine's own assertions are among what finds a mistake: what they print is not news here.
    std::panic::set_hook(Box::new(|_| ()));
    match args.without {
        Some(seed) => control(exhibits[0], seed),
        None => seek(exhibits[0], args.seeds),
    }
}

/// Prints a line about an exhibit.
fn say(exhibit: &Exhibit, verdict: &str, what: &str) {
    let line: String = format!("{:<34} {verdict:<9} {what}", exhibit.name).chars().take(220).collect();
    println!("{line}");
}

/// Looks for one mistake, and says what came of it.
fn seek(exhibit: &Exhibit, seeds: u64) -> Result<u8> {
    match run::look_for(exhibit, seeds) {
        Some(Finding { seed, violation, named: true }) => {
            say(exhibit, "found", &format!("seed {seed}, by {violation}"));
            return Ok(OK);
        }
        Some(Finding { seed, violation, named: false }) => {
            let by = format!("seed {seed}, by {violation} (named: {})", exhibit.oracle);
            say(exhibit, NOT_RIGHT, &by);
            println!("again: {}", again(exhibit, seed, true, Path::new(FAILURES))?);
        }
        None => {
            say(exhibit, NOT_RIGHT, &format!("not within {seeds} seeds"));
            println!("again: {}", whole(exhibit.name, seeds));
        }
    }
    Ok(SAFETY)
}

/// Runs a seed without the mistake: nothing is to be seen then.
fn control(exhibit: &Exhibit, seed: u64) -> Result<u8> {
    let Some(violation) = run::without(exhibit, seed) else { return Ok(OK) };
    say(exhibit, NOT_RIGHT, &format!("seed {seed} fails without it as well, by {violation}"));
    println!("again: {}", again(exhibit, seed, false, Path::new(FAILURES))?);
    Ok(SAFETY)
}

/// The command that runs an exhibit's seed again, with its mistake or without. A cluster's plan is kept for it: no
/// other command makes the same.
fn again(exhibit: &Exhibit, seed: u64, mistaken: bool, dir: &Path) -> Result<String> {
    let bug = if mistaken { format!(" --bug {}", exhibit.name) } else { String::new() };
    Ok(match exhibit.level {
        Level::Disk => format!("sim disk --seed {seed} --episodes 1{bug} --tell"),
        Level::Core => format!("sim core --seed {seed} --steps {EPISODE}{bug}"),
        Level::Rob => super::rob::again(seed, mistaken.then_some(exhibit.name)),
        Level::Cluster | Level::Plan => {
            let plan = run::plan(exhibit, seed);
            let plan = if mistaken { plan.with_mistake(exhibit.name) } else { plan };
            // As the corpus wants names to be.
            let name = format!("museum-{}-{seed}", exhibit.name.replace(['.', '_'], "-"));
            format!("sim replay {}", keep(dir, &name, &plan)?.display())
        }
    })
}

/// The command that does all about one exhibit again.
fn whole(name: &str, seeds: u64) -> String {
    format!("sim museum --bug {name} --seeds {seeds}")
}

/// What one process looks at.
enum Look {
    Mistake(&'static Exhibit),
    /// A run without a mistake, as [`run::control`] names it, for all exhibits that share it.
    Control(String),
}

/// Every mistake in a process of its own, and then each run without one that they have to be told from.
fn all(exhibits: &[&'static Exhibit], args: &MuseumArgs) -> Result<u8> {
    // Whoever is in the wrong directory hears it now, and not when all is over.
    let list = args.note.then(corpus::dir).transpose()?.map(|dir| dir.join(SEEDS));
    let mut pool = Pool::new(args.jobs);
    let mut waiting: VecDeque<_> = exhibits
        .iter()
        .map(|exhibit| (Look::Mistake(exhibit), exhibit.name, ["--seek".into(), format!("--seeds={}", args.seeds)]))
        .collect();
    let mut seeds = BTreeMap::new();
    let mut controls: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    loop {
        while pool.has_room()
            && let Some((look, name, arguments)) = waiting.pop_front()
        {
            pool.start((look, name), ["museum", "--bug", name].map(str::to_owned).into_iter().chain(arguments))?;
        }
        let Some(done) = pool.next()? else { break };
        let (look, name) = done.key;
        if done.code != OK && done.out.is_empty() {
            println!("{name:<34} {NOT_RIGHT} its process ended\nagain: {}", whole(name, args.seeds));
        }
        print!("{}", done.out);
        eprint!("{}", done.err);
        match look {
            Look::Mistake(exhibit) if done.code == OK => {
                let seed = seed(&done.out).context("it does not say with which seed")?;
                seeds.insert(name, seed);
                let control = run::control(exhibit, seed);
                let sharing = controls.entry(control.clone()).or_default();
                if sharing.is_empty() {
                    waiting.push_back((Look::Control(control), name, ["--without".into(), seed.to_string()]));
                }
                sharing.push(name);
            }
            Look::Control(control) if done.code != OK => {
                for sharing in &controls[&control] {
                    seeds.remove(sharing);
                    if *sharing != name {
                        println!("{sharing:<34} {NOT_RIGHT} without it, it is the same run as that of {name}");
                    }
                }
            }
            _ => {}
        }
    }
    println!("{} of {} found, by whom they should be, within {} seeds", seeds.len(), exhibits.len(), args.seeds);
    if let Some(list) = list {
        let late = seeds.iter().filter(|(_, seed)| **seed > 1);
        let lines: String = late.map(|(mistake, seed)| format!("{mistake} {seed}\n")).collect();
        fs::write(&list, lines).with_context(|| format!("{} cannot be written", list.display()))?;
    }
    Ok(if seeds.len() == exhibits.len() { OK } else { SAFETY })
}

/// Which seed it was, by the line that [`seek`] prints.
fn seed(line: &str) -> Option<u64> {
    line.split_once(" seed ")?.1.split_once(',')?.0.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::{super::plan_source::read, *};

    #[test]
    fn what_is_not_right_is_run_again_by_the_command_that_is_named() {
        let dir = std::env::temp_dir().join(format!("stakehold-museum-{}", std::process::id()));
        let of = |level: Level| EXHIBITS.iter().find(|exhibit| exhibit.level == level).unwrap();
        let (disk, core, cluster) = (of(Level::Disk), of(Level::Core), of(Level::Cluster));
        assert_eq!(again(disk, 3, false, &dir).unwrap(), "sim disk --seed 3 --episodes 1 --tell");
        let with = format!("sim core --seed 3 --steps 5000 --bug {}", core.name);
        assert_eq!(again(core, 3, true, &dir).unwrap(), with);
        for mistaken in [false, true] {
            let command = again(cluster, 3, mistaken, &dir).unwrap();
            let kept = read(Path::new(command.strip_prefix("sim replay ").unwrap())).unwrap();
            assert_eq!(kept.setup.mistake.as_deref(), mistaken.then_some(cluster.name));
            assert_eq!(kept.steps, run::plan(cluster, 3).steps);
        }
        fs::remove_dir_all(&dir).unwrap();
    }
}
