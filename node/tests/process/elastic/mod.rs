//! Real processes join and leave a cluster while bets flow.

mod admission;
mod autoscale;
mod commands;
mod founding;
mod growth;
