//! Read models: what clients see of markets and results.
//!
//! - [`views`]: markets and feed deltas. [`fills`]: matches. [`outcome`], [`corrections`]: what the subjects read.
//! - [`market_data`], [`tape`]: positions, depth, price history and trades.
//! - [`cleared`], [`bet_result`]: results in settled markets.

pub mod bet_result;
pub mod cleared;
pub mod corrections;
pub mod fills;
pub mod market_data;
pub mod outcome;
pub mod tape;
pub mod views;
