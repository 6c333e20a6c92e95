//! Finds the accounts that deal mostly with each other.

/// The most accounts that are reported as one ring.
pub const RING_MAX: usize = 5;
/// Two accounts are linked if their bets with each other are this share of the volume of both.
pub const LINK_SHARE: f64 = 0.1;

/// The first `most` accounts that links lead to from a pair, nearest first.
pub fn around<I: Iterator<Item = u64>>(pair: [u64; 2], most: usize, linked: impl Fn(u64) -> I) -> Vec<u64> {
    let (mut ring, mut next) = (pair.to_vec(), 0);
    while next < ring.len() && ring.len() < most {
        for other in linked(ring[next]) {
            if ring.len() < most && !ring.contains(&other) {
                ring.push(other);
            }
        }
        next += 1;
    }
    ring
}

/// Each pair once, the lower account first.
pub fn pairs(ring: &[u64]) -> impl Iterator<Item = (u64, u64)> {
    ring.iter().flat_map(move |low| ring.iter().filter(move |high| low < *high).map(move |high| (*low, *high)))
}

/// As `1, 2 and 3`.
pub fn listed(ring: &[u64]) -> String {
    let names = Vec::from_iter(ring.iter().map(u64::to_string));
    names.split_last().map(|(last, others)| format!("{} and {last}", others.join(", "))).unwrap_or_default()
}
