//! The simulator's integration tests. `leaks` replaces functions of libc, and `mutants` needs the overlay, so those two
//! are executables of their own.

mod alone;
mod cli;
mod core;
mod corpus;
