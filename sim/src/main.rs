//! The simulator's command line.

#[global_allocator]
static ALLOCATOR: stakehold::allocator::Allocator = stakehold::allocator::Allocator;

fn main() -> std::process::ExitCode {
    stakehold::allocator::keep_free_memory();
    stakehold_sim::cli::main()
}
