//! Filters and paging flags that several lists share.

use clap::Args;
use stakehold_actors::domain::reads::market_data::TimeRange;

use super::parse;

/// The default size of a page.
pub const PAGE: u32 = 100;

#[derive(Debug, Default, PartialEq, Args)]
pub struct Page {
    /// Only greater numbers.
    #[arg(long, value_name = "NUMBER")]
    pub after: Option<u64>,
    /// Maximum size of the page. Defaults to 100.
    #[arg(long)]
    limit: Option<u32>,
}

impl Page {
    pub fn limit(&self) -> u32 {
        self.limit.unwrap_or(PAGE)
    }
}

#[derive(Debug, Default, PartialEq, Args)]
pub struct Period {
    /// Only at this time or later, such as 2030-06-01 or 2030-06-01T15:00Z.
    #[arg(long, value_name = "TIME", value_parser = parse::bound)]
    from: Option<u64>,
    /// Only before this time.
    #[arg(long, value_name = "TIME", value_parser = parse::bound)]
    to: Option<u64>,
}

impl Period {
    pub fn range(&self) -> TimeRange {
        TimeRange { from: self.from, to: self.to }
    }
}

#[derive(Debug, Default, PartialEq, Args)]
pub struct Search {
    /// Only these sports.
    #[arg(long, value_name = "NUMBERS", value_delimiter = ',', value_parser = parse::id)]
    pub sports: Vec<u64>,
    /// Only these competitions.
    #[arg(long, value_name = "NUMBERS", value_delimiter = ',', value_parser = parse::id)]
    pub competitions: Vec<u64>,
    /// Part of a name, competition or venue.
    #[arg(long)]
    pub text: Option<String>,
    #[command(flatten)]
    pub period: Period,
    #[command(flatten)]
    pub page: Page,
}
