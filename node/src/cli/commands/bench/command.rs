//! Checks that the flags of `bench` fit together, and supplies the defaults that depend on the mode.

use std::path::Path;

use clap::{ArgMatches, Args, FromArgMatches, error::ErrorKind, parser::ValueSource};

use super::args::{
    BenchArgs, BenchOptions,
    ModeArg::{self, Api, Failover, Feed, Http, Memory, Mix, Neighbour, Quic, Settle, Surge},
    Protocol, TokensArg,
};
use crate::identity::founding::cells_for;
use crate::tools::bench::{
    exchange_api::WALLETS_MAX,
    modes::{check_length, settle, surge},
    tokens::REVOCABLE_MAX,
    workload::WALLETS_SPAN,
};

const RATES_MAX: usize = 32;
const FEED_RATE_MAX: u32 = 10_000;
/// Limits of all rounds of `--mode memory` together.
const MEMORY_MARKETS_MAX: u64 = 100_000;
const MEMORY_BETS_MAX: u64 = 100_000_000;

/// Flags that only some modes take.
const FLAGS: &[(&[&str], &[ModeArg])] = &[
    (&["batch", "in_flight", "to_leader"], &[Http, Quic, Api, Surge, Settle, Failover]),
    (&["wallets", "markets"], &[Http, Quic, Api, Surge, Settle, Failover, Memory, Neighbour, Mix]),
    (&["duration", "warm_up"], &[Http, Quic, Api, Feed, Surge, Settle, Failover, Neighbour, Mix]),
    (&["clients"], &[Http, Quic, Api, Surge, Mix]),
    (&["rate"], &[Http, Quic, Api, Feed, Settle, Failover, Neighbour]),
    (&["tokens"], &[Http, Quic, Surge, Settle, Failover]),
    (&["plot"], &[Http, Quic, Api]),
    (&["protocol"], &[Surge, Settle]),
    (&["max_rate"], &[Surge]),
    (&["bets"], &[Settle, Memory, Neighbour]),
    (&["operations"], &[Neighbour]),
    (&["rounds"], &[Memory]),
    (&["followers"], &[Feed, Mix]),
];

/// A checked command line.
#[derive(Debug)]
pub(crate) struct BenchCommand {
    pub(super) args: BenchArgs,
    pub(super) options: BenchOptions,
}

impl BenchCommand {
    /// `is_given` tells whether the flag with this field name was typed.
    pub(super) fn new(
        mut args: BenchArgs,
        options: BenchOptions,
        is_given: impl Fn(&str) -> bool,
    ) -> Result<Self, String> {
        if let Some(nodes) = options.nodes.filter(|_| !is_given("cells")) {
            args.cells = cells_for(nodes);
        }
        let command = Self { args, options };
        command.check_flags(is_given)?;
        command.check_sizes()?;
        Ok(command)
    }

    pub(super) fn protocol(&self) -> Protocol {
        self.options.protocol.unwrap_or(match self.args.mode {
            Http | Settle | Failover | Neighbour => Protocol::Http,
            Quic | Feed | Surge | Memory | Mix => Protocol::Quic,
            Api => Protocol::Api,
        })
    }

    pub(super) fn is_open_loop(&self) -> bool {
        match self.args.mode {
            Http | Quic | Api => !self.options.rate.is_empty(),
            Surge | Settle | Failover | Neighbour => true,
            Feed | Memory | Mix => false,
        }
    }

    pub(super) fn uses_account_tokens(&self) -> bool {
        self.options.tokens != Some(TokensArg::Operator) && self.check_account_tokens().is_ok()
    }

    /// For the modes that have one rate.
    pub(super) fn rate(&self) -> u32 {
        self.options.rate.first().copied().unwrap_or(if self.args.mode == Feed { 100 } else { 1_000 })
    }

    pub(super) fn bets(&self) -> u64 {
        self.options.bets.unwrap_or(match self.args.mode {
            Memory => 10_000,
            Neighbour => 100_000,
            _ => 1_000_000,
        })
    }

    pub(super) fn rounds(&self) -> u32 {
        self.options.rounds.unwrap_or(10)
    }

    fn check_flags(&self, is_given: impl Fn(&str) -> bool) -> Result<(), String> {
        let (Self { args, options }, mode) = (self, name(&self.args.mode));
        for (flags, modes) in FLAGS.iter().filter(|(_, modes)| !modes.contains(&args.mode)) {
            if let Some(flag) = flags.iter().find(|flag| is_given(flag)) {
                let (flag, modes) = (flag.replace('_', "-"), modes.iter().map(name).collect::<Vec<_>>().join(", "));
                return Err(format!("--{flag} does not apply to --mode {mode}, only to {modes}."));
            }
        }
        let rates = options.rate.len();
        refuse(
            matches!(args.mode, Failover | Memory | Neighbour) && !args.embedded,
            format!("--mode {mode} needs --embedded."),
        )?;
        refuse(options.groups.is_some() && !args.embedded, "--groups needs --embedded.")?;
        refuse(options.nodes.is_some() && !args.embedded, "--nodes needs --embedded.")?;
        refuse(rates > 0 && is_given("clients"), "With --rate there are no --clients; use --in-flight.")?;
        refuse(options.in_flight.is_some() && !self.is_open_loop(), "--in-flight needs --rate; use --clients.")?;
        refuse(rates > 1 && !matches!(args.mode, Http | Quic | Api), format!("--mode {mode} takes one --rate."))?;
        refuse(args.mode == Feed && options.followers == Some(0), "--mode feed needs --followers of 1 or more.")?;
        refuse(rates > RATES_MAX, format!("--rate takes at most {RATES_MAX} rates."))?;
        if let Some(file) = &options.plot {
            refuse(rates < 2, "--plot needs two or more rates, such as --rate 1000,2000.")?;
            let has_place = !file.is_dir() && Path::new(".").join(file).parent().is_some_and(Path::is_dir);
            refuse(!has_place, "--plot must name a file in an existing directory.")?;
        }
        if options.tokens == Some(TokensArg::Account) { self.check_account_tokens() } else { Ok(()) }
    }

    fn check_account_tokens(&self) -> Result<(), String> {
        refuse(self.protocol() != Protocol::Http, "--tokens account needs HTTP: a QUIC connection has one token.")?;
        refuse(
            !self.args.embedded && self.args.wallets > REVOCABLE_MAX,
            format!("--tokens account has to revoke each token; use at most {REVOCABLE_MAX} --wallets, or --embedded."),
        )
    }

    fn check_sizes(&self) -> Result<(), String> {
        let BenchArgs { mode, batch, wallets, markets, duration, warm_up, .. } = self.args;
        refuse(
            mode == Api && wallets > WALLETS_MAX,
            format!("--mode api logs every wallet in; use at most {WALLETS_MAX} --wallets."),
        )?;
        refuse(
            matches!(mode, Settle | Memory) && self.bets() < wallets,
            "Each wallet needs a bet; raise --bets or lower --wallets.",
        )?;
        let check = |rate| check_length(rate, batch, duration.max(warm_up));
        match mode {
            Http | Quic | Api => self.options.rate.iter().copied().try_for_each(check),
            Feed => refuse(self.rate() > FEED_RATE_MAX, format!("--mode feed takes a --rate up to {FEED_RATE_MAX}.")),
            Surge => self.options.max_rate.map(surge::total_rate).map_or(Ok(()), check),
            Settle => check_length(self.rate(), batch, settle::length_max(duration).max(warm_up)),
            Failover => check(self.rate()),
            Mix => refuse(
                !self.args.embedded && wallets > REVOCABLE_MAX,
                format!("--mode mix has to revoke each token; use at most {REVOCABLE_MAX} --wallets, or --embedded."),
            ),
            // The neighbour takes one more account.
            Neighbour => refuse(wallets + 1 >= WALLETS_SPAN, "--mode neighbour needs fewer --wallets."),
            Memory => {
                let markets = u64::from(self.rounds()) * u64::from(markets);
                refuse(
                    markets > MEMORY_MARKETS_MAX || markets * self.bets() > MEMORY_BETS_MAX,
                    format!("All --rounds together may have {MEMORY_MARKETS_MAX} markets and {MEMORY_BETS_MAX} bets."),
                )
            }
        }
    }
}

fn refuse(is_wrong: bool, message: impl Into<String>) -> Result<(), String> {
    if is_wrong { Err(message.into()) } else { Ok(()) }
}

fn name(mode: &ModeArg) -> String {
    format!("{mode:?}").to_lowercase()
}

// Not derived, because only the matches tell a typed flag from its default.
impl FromArgMatches for BenchCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let is_given = |flag: &str| matches.value_source(flag) == Some(ValueSource::CommandLine);
        Self::new(BenchArgs::from_arg_matches(matches)?, BenchOptions::from_arg_matches(matches)?, is_given).map_err(
            |message| {
                Self::augment_args(clap::Command::new("stakehold bench")).error(ErrorKind::ArgumentConflict, message)
            },
        )
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.args.update_from_arg_matches(matches)?;
        self.options.update_from_arg_matches(matches)
    }
}

impl Args for BenchCommand {
    fn augment_args(command: clap::Command) -> clap::Command {
        BenchOptions::augment_args(BenchArgs::augment_args(command))
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        BenchOptions::augment_args_for_update(BenchArgs::augment_args_for_update(command))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::commands::init::InitArgs;

    fn parse<T: Args>(line: &str) -> Result<T, clap::Error> {
        let command = T::augment_args(clap::Command::new("bench")).no_binary_name(true);
        T::from_arg_matches(&command.try_get_matches_from(line.split(' '))?)
    }

    #[test]
    fn a_flag_that_does_not_fit_is_a_usage_error() {
        for (line, says) in [
            ("--mode surge --rate 5", "--rate does not apply to --mode surge"),
            ("--mode feed --clients 64", "--clients does not apply to --mode feed"),
            ("--max-rate 5", "--max-rate does not apply to --mode http, only to surge."),
            ("--mode failover", "needs --embedded"),
            ("--mode memory", "needs --embedded"),
            ("--mode neighbour", "needs --embedded"),
            ("--groups 1", "needs --embedded"),
            ("--nodes 5", "needs --embedded"),
            ("--mode mix --wallets 10001", "at most 10000"),
            ("--rate 5 --clients 2", "use --in-flight"),
            ("--in-flight 2", "needs --rate"),
            ("--mode settle --rate 1,2", "one --rate"),
            ("--rate 5 --plot a.svg", "two or more"),
            ("--rate 5,6 --plot missing/a.svg", "existing directory"),
            ("--mode quic --tokens account", "needs HTTP"),
            ("--tokens account", "at most 10000"),
            ("--mode settle --bets 5", "needs a bet"),
            ("--rate 1000000 --duration 1m", "the limit is"),
            ("--embedded --mode memory --markets 2000", "together"),
        ] {
            let error = parse::<BenchCommand>(line).unwrap_err();
            assert!(error.exit_code() == 2 && error.to_string().contains(says), "{line}: {error}");
        }
    }

    #[test]
    fn the_defaults_are_the_cells_of_init_and_account_tokens_where_possible() {
        let cells = parse::<InitArgs>("--dir cluster").unwrap().cells;
        for (line, account_tokens) in [
            ("--embedded", true),
            ("--embedded --tokens operator", false),
            ("--embedded --mode quic", false),
            ("--wallets 10000", true),
            ("--wallets 10001", false),
        ] {
            let command = parse::<BenchCommand>(line).unwrap();
            assert_eq!((command.args.cells, command.uses_account_tokens()), (cells, account_tokens), "{line}");
        }
    }
}
