//! Operating system and process facilities.
//!
//! - [`allocator`]: the global allocator.
//! - [`cleartext`]: when a client may go without TLS.
//! - [`descriptors`]: the file descriptor limit, and the clients' share of it.
//! - [`files`]: durable writes of keys, configuration and records.
//! - [`ports`]: reserves loopback ports for local clusters and tests.
//! - [`signals`]: shutdown signals.
//! - [`text`]: the encodings and line ends of files that people save.
//! - [`threads`]: front-end threads, and their calls to the working thread.
//! - [`world`]: the real clock, entropy, runtime and process exit behind the seam.

pub mod allocator;
pub mod cleartext;
pub mod descriptors;
pub mod files;
pub mod ports;
pub mod signals;
pub mod text;
pub mod threads;
pub mod world;
