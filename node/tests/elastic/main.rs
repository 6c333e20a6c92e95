//! Real processes join and leave a cluster while bets flow.

mod admission;
mod autoscale;
mod commands;
mod founding;
mod growth;
mod load;
mod site;

use self::site::eventually;
