//! The [`tools`] of `stakehold`. This package has no stable interface.
#![expect(missing_debug_implementations, reason = "many types are public only for the other packages")]

pub mod tools;

use stakehold_common::{auth, client, forecast, identity, protocol, sys};
