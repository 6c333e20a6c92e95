use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: stakehold_common::sys::allocator::Allocator = stakehold_common::sys::allocator::Allocator;

fn main() -> ExitCode {
    stakehold_common::sys::allocator::keep_free_memory();
    stakehold::cli::run()
}
