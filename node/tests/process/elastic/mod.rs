//! Real processes join and leave a cluster while bets flow.

mod admission;
mod autoscale;
mod balance;
mod commands;
mod founding;
mod growth;
