//! An interval set of the volume numbers on disk. A busy cell has millions of volumes with few gaps, and the host looks
//! up the first gap every second while it blocks the cell.

use std::collections::BTreeMap;

/// Maps each run's first number to its exclusive end. Runs are never empty or adjacent.
#[derive(Debug, Default)]
pub(super) struct VolumeSet(BTreeMap<u32, u32>);

impl VolumeSet {
    /// The run that contains `number`.
    fn run_of(&self, number: u32) -> Option<(u32, u32)> {
        let (first, end) = self.0.range(..=number).next_back()?;
        (number < *end).then_some((*first, *end))
    }

    pub fn contains(&self, number: u32) -> bool {
        self.run_of(number).is_some()
    }

    pub fn count(&self) -> u64 {
        self.0.iter().map(|(first, end)| u64::from(end - first)).sum()
    }

    pub fn first_missing(&self, from: u32) -> u32 {
        self.run_of(from).map_or(from, |(_, end)| end)
    }

    pub fn first_present(&self, from: u32) -> Option<u32> {
        if self.contains(from) { Some(from) } else { self.0.range(from..).next().map(|(first, _)| *first) }
    }

    /// Adds a number. Ignores `u32::MAX`, which no closed volume can have.
    pub fn insert(&mut self, number: u32) {
        let Some(next) = number.checked_add(1).filter(|_| !self.contains(number)) else { return };
        let before = number.checked_sub(1).and_then(|before| self.run_of(before));
        let end = self.0.remove(&next).unwrap_or(next);
        self.0.insert(before.map_or(number, |(first, _)| first), end);
    }

    /// Removes a number and returns whether it was present.
    pub fn remove(&mut self, number: u32) -> bool {
        let Some((first, end)) = self.run_of(number) else { return false };
        self.0.remove(&first);
        self.0.extend([(first, number), (number + 1, end)].into_iter().filter(|(first, end)| first < end));
        true
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::{collection::vec, prelude::*};

    use super::*;

    proptest! {
        #[test]
        fn is_a_set_with_one_entry_per_run(steps in vec((prop::bool::weighted(0.7), 0..12_u32), 0..60)) {
            let (mut numbers, mut plain) = (VolumeSet::default(), BTreeSet::new());
            numbers.insert(u32::MAX);
            for (comes, number) in steps {
                if comes {
                    numbers.insert(number);
                    plain.insert(number);
                } else {
                    prop_assert_eq!(numbers.remove(number), plain.remove(&number));
                }
                for from in 0..14 {
                    prop_assert_eq!(numbers.first_present(from), plain.range(from..).next().copied());
                    prop_assert_eq!(numbers.contains(from), plain.contains(&from));
                    prop_assert_eq!(Some(numbers.first_missing(from)), (from..14).find(|n| !plain.contains(n)));
                }
                prop_assert_eq!(numbers.0.len(), plain.iter().filter(|n| !plain.contains(&(*n + 1))).count());
            }
        }
    }
}
