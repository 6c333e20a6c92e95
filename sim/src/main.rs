//! The simulator's command line.

#[global_allocator]
static ALLOCATOR: stakehold_common::sys::allocator::Allocator = stakehold_common::sys::allocator::Allocator;

fn main() -> std::process::ExitCode {
    stakehold_common::sys::allocator::keep_free_memory();
    stakehold_sim::cli::main()
}
