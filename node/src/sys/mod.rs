//! Operating system and process facilities.
//!
//! - [`allocator`]: the global allocator.
//! - [`descriptors`]: the file descriptor limit, and the clients' share of it.
//! - [`files`]: durable writes of keys, configuration and records.
//! - [`signals`]: shutdown signals.
//! - [`threads`]: front-end threads, and their calls to the working thread.
//! - [`world`]: the real clock, entropy, runtime and process exit behind the seam.

pub mod allocator;
pub mod descriptors;
pub mod files;
pub mod signals;
pub(crate) mod threads;
pub mod world;
