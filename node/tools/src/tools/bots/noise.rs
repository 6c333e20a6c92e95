//! Repeatable randomness for the demo: the same seed always gives the same names, prices and results.

use xxhash_rust::xxh3::xxh3_64_with_seed;

#[derive(Clone, Copy, Debug)]
pub struct Seed(pub u64);

impl Seed {
    /// An independent seed for each `key`.
    pub fn with(self, key: u64) -> Self {
        Self(xxh3_64_with_seed(&key.to_le_bytes(), self.0))
    }

    /// Uniform in `0.0..1.0`.
    pub fn unit(self) -> f64 {
        (self.with(u64::MAX).0 >> 11) as f64 / (1_u64 << 53) as f64
    }

    /// An index, with a probability in proportion to its weight.
    pub fn pick(self, weights: &[f64]) -> Option<usize> {
        let mut rest = self.unit() * weights.iter().sum::<f64>();
        weights.iter().position(|weight| {
            rest -= weight;
            rest < 0.0
        })
    }

    /// Value noise: a continuous curve within ±1 that takes a new direction at each whole `time`.
    pub fn wave(self, time: f64) -> f64 {
        let [from, to] = [0, 1].map(|next| self.with(time as u64 + next).unit());
        (from + (to - from) * time.fract()) * 2.0 - 1.0
    }

    /// A factor within 4 % of 1 that changes slowly.
    pub fn drift(self, now_ms: u64) -> f64 {
        1.0 + 0.04 * self.wave(now_ms as f64 / 15_000.0)
    }
}
