//! `sim overlay`: builds or tests the [mutant overlay](crate::overlay).

use anyhow::Result;
use clap::Args;

use super::OK;
use crate::overlay::Overlay;

const TESTS_FAILED: u8 = 1;

#[derive(Debug, Args)]
pub struct OverlayArgs {
    /// Run the tests that need mutants instead of printing the path.
    #[arg(long)]
    test: bool,
}

pub fn overlay(args: &OverlayArgs) -> Result<u8> {
    let overlay = Overlay::prepare()?;
    if args.test {
        return Ok(if overlay.test()? { OK } else { TESTS_FAILED });
    }
    println!("{}", overlay.build()?.display());
    Ok(OK)
}
