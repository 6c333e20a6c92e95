//! The simulator's command line.

#[global_allocator]
static ALLOCATOR: stakehold::sys::allocator::Allocator = stakehold::sys::allocator::Allocator;

fn main() -> std::process::ExitCode {
    stakehold::sys::allocator::keep_free_memory();
    stakehold_sim::cli::main()
}
