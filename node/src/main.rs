use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: stakehold::allocator::Allocator = stakehold::allocator::Allocator;

fn main() -> ExitCode {
    stakehold::allocator::keep_free_memory();
    stakehold::cli::run()
}
