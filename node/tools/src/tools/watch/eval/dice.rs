//! Seeded random numbers. They do not depend on a library's version, so a seed keeps its figures.

use crate::tools::bots::noise::Seed;

#[derive(Debug)]
pub struct Dice {
    seed: Seed,
    throws: u64,
}

impl Dice {
    pub fn new(seed: u64) -> Self {
        Self { seed: Seed(seed), throws: 0 }
    }

    /// Uniform in `low..high`.
    pub fn between(&mut self, low: f64, high: f64) -> f64 {
        self.throws += 1;
        low + (high - low) * self.seed.with(self.throws).unit()
    }

    /// Each order of magnitude in `low..high` is equally likely.
    pub fn scale(&mut self, low: f64, high: f64) -> f64 {
        self.between(low.ln(), high.ln()).exp()
    }

    /// Uniform in `low..=high`.
    pub fn whole(&mut self, low: u64, high: u64) -> u64 {
        low + self.between(0.0, (high - low + 1) as f64) as u64
    }

    pub fn chance(&mut self, probability: f64) -> bool {
        self.between(0.0, 1.0) < probability
    }

    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        items.get(self.between(0.0, items.len() as f64) as usize)
    }

    /// Divides a total into uneven parts.
    pub fn split(&mut self, total: f64, parts_min: u64, parts_max: u64) -> Vec<f64> {
        let weights: Vec<f64> = (0..self.whole(parts_min, parts_max)).map(|_| self.between(0.7, 1.3)).collect();
        let sum: f64 = weights.iter().sum();
        weights.into_iter().map(|weight| (total * weight / sum).ceil()).collect()
    }
}
