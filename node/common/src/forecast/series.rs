//! Load by the minute, with gaps where it is unknown.

use std::ops::Range;

use super::Minute;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Series {
    first: Minute,
    loads: Vec<Option<u64>>,
}

impl Series {
    /// The loads of consecutive minutes from `first` on.
    pub fn new(first: Minute, loads: impl IntoIterator<Item = Option<u64>>) -> Self {
        Self { first, loads: loads.into_iter().collect() }
    }

    /// The minutes of a range, of which only some are known.
    pub fn sparse(minutes: Range<Minute>, known: impl IntoIterator<Item = (Minute, u64)>) -> Self {
        let mut loads = vec![None; minutes.end.abs_diff(minutes.start) as usize];
        for (minute, load) in known.into_iter().filter(|(minute, _)| minutes.contains(minute)) {
            loads[minute.abs_diff(minutes.start) as usize] = Some(load);
        }
        Self { first: minutes.start, loads }
    }

    pub fn minutes(&self) -> Range<Minute> {
        self.first..self.first + self.loads.len() as Minute
    }

    pub fn get(&self, minute: Minute) -> Option<u64> {
        *self.loads.get(usize::try_from(minute - self.first).ok()?)?
    }
}
