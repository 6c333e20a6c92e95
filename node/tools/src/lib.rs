//! The [`tools`] of `stakehold`. This package is not a released interface: use the re-exports in `stakehold`.
#![expect(missing_debug_implementations, reason = "many types are public only for the other packages")]

pub mod tools;

use stakehold_common::{auth, client, forecast, identity, protocol, sys};
