//! Raises the file descriptor limit and reserves part of it for the node. If clients used all descriptors, the log
//! could not open its next segment, which is fatal.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Descriptors reserved for segments, snapshots, sockets and standard streams.
const RESERVED: u64 = 128;
/// Descriptors of each front-end thread's runtime.
const PER_THREAD: u64 = 4;

/// The number of client connections that this process can hold, at most `wanted`. First raises the soft limit, often
/// 1,024, to the hard limit.
pub fn for_clients(wanted: usize) -> usize {
    for_clients_on(0, wanted)
}

/// As [`for_clients`], with this many front-end threads.
pub fn for_clients_on(threads: usize, wanted: usize) -> usize {
    let of_threads = PER_THREAD * threads as u64;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    // Some systems report an unlimited hard limit but reject it as the soft limit.
    for raised in [maximum, current.map(|now| now.max(wanted as u64 + RESERVED + of_threads))] {
        if current != maximum && setrlimit(Resource::Nofile, Rlimit { current: raised, maximum }).is_ok() {
            break;
        }
    }
    let capacity = capacity(getrlimit(Resource::Nofile).current.map(|limit| limit.saturating_sub(of_threads)), wanted);
    if capacity < wanted {
        tracing::warn!(
            "this process may open so few files that it serves {capacity} connections and not {wanted}: \
             raise `ulimit -n`"
        );
    }
    capacity
}

fn capacity(limit: Option<u64>, wanted: usize) -> usize {
    let left = limit.map_or(u64::MAX, |limit| limit.saturating_sub(RESERVED).max(limit / 2));
    wanted.min(usize::try_from(left).unwrap_or(usize::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_do_not_get_the_last_descriptors() {
        for (limit, wanted, expected) in
            [(None, 8_192, 8_192), (Some(20_000), 8_192, 8_192), (Some(1_024), 8_192, 896), (Some(64), 8_192, 32)]
        {
            assert_eq!(capacity(limit, wanted), expected, "of {limit:?}");
        }
        let before = getrlimit(Resource::Nofile).current;
        assert_eq!(for_clients(1), 1);
        assert!(getrlimit(Resource::Nofile).current.is_none_or(|now| before.is_some_and(|before| now >= before)));
    }
}
