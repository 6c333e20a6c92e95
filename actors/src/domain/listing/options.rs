//! Settings of a market beyond its [`MarketDefinition`], whose encoding is fixed.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use super::catalogue::Catalogue;
use crate::domain::types::{
    MarketDefinition,
    validation::{InvalidField, require},
};

/// What the operator may choose when creating a market. `None` takes the node's default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarketOptions {
    pub non_runners: Option<NonRunners>,
    /// Boxed, so that it does not enlarge every request and command.
    pub catalogue: Box<Catalogue>,
}

impl MarketOptions {
    /// # Errors
    /// The first field that breaks a limit or contradicts another.
    pub fn validate(&self, definition: &MarketDefinition) -> Result<(), InvalidField> {
        self.catalogue.validate(definition)?;
        // A removal would void one leg of each cross-match and leave the house with a loss.
        let has_removals = self.non_runners.is_some_and(|policy| policy != NonRunners::None);
        require(!(definition.has_lines() && has_removals), "non_runners", "must be NONE in a line market")?;
        require(!(self.catalogue.flags.cross_matching && has_removals), "cross_matching", "needs `non_runners` NONE")
    }
}

/// How a market treats the removal of a runner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum NonRunners {
    /// A removal may leave an account in debt, which the operator bears.
    #[default]
    Uncovered,
    /// Margins include a reserve, so a removal never collects money.
    Covered,
    /// A removal is refused. The market can be voided instead.
    None,
}

impl NonRunners {
    pub const ALL: [Self; 3] = [Self::Uncovered, Self::Covered, Self::None];

    /// The spelling used in JSON, settings and flags.
    pub fn name(self) -> &'static str {
        match self {
            Self::Uncovered => "UNCOVERED",
            Self::Covered => "COVERED",
            Self::None => "NONE",
        }
    }
}

impl fmt::Display for NonRunners {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for NonRunners {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let named = Self::ALL.into_iter().find(|policy| policy.name().eq_ignore_ascii_case(text.trim()));
        named.ok_or("expected COVERED, UNCOVERED or NONE")
    }
}
