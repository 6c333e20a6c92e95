use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: stakehold::sys::allocator::Allocator = stakehold::sys::allocator::Allocator;

fn main() -> ExitCode {
    stakehold::sys::allocator::keep_free_memory();
    stakehold::cli::run()
}
