//! Any number of alarms on one timer.

use std::{collections::BTreeSet, pin::Pin, task::Context};

use stakehold_raft::timer;
use tokio::time::Instant;

pub struct Alarms<K> {
    set: BTreeSet<(Instant, K)>,
    /// It is moved only to an earlier time, since most alarms are cleared before they are due.
    timer: Option<(Instant, Pin<Box<timer::Sleep>>)>,
}

impl<K> Default for Alarms<K> {
    fn default() -> Self {
        Self { set: BTreeSet::new(), timer: None }
    }
}

impl<K: Clone + Ord> Alarms<K> {
    /// Moves or clears the alarm of `key`. Its owner keeps the time in `known`, and clears that when the alarm is due.
    pub fn set(&mut self, key: &K, known: &mut Option<Instant>, at: Option<Instant>) {
        if *known != at {
            if let Some(old) = *known {
                self.set.remove(&(old, key.clone()));
            }
            self.set.extend(at.map(|at| (at, key.clone())));
            *known = at;
        }
    }

    /// Takes the earliest alarm if it is due. Otherwise the task is woken by then.
    pub fn poll_due(&mut self, cx: &mut Context<'_>) -> Option<K> {
        loop {
            let first = self.set.first()?.0;
            self.timer.take_if(|(at, _)| first < *at);
            let (at, sleep) = self.timer.get_or_insert_with(|| (first, Box::pin(timer::sleep_until(first))));
            if sleep.as_mut().poll(cx).is_pending() {
                return None;
            }
            if first <= *at {
                return self.set.pop_first().map(|(_, key)| key);
            }
            self.timer = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{future::poll_fn, task::Poll, time::Duration};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn alarms_come_in_order_and_on_time_after_they_are_moved_or_cleared() {
        let (start, mut alarms, mut known) = (Instant::now(), Alarms::default(), [None; 4]);
        let mut set = |alarms: &mut Alarms<usize>, key: usize, s: Option<u64>| {
            alarms.set(&key, &mut known[key], s.map(|s| start + Duration::from_secs(s)));
        };
        let next = async |alarms: &mut Alarms<usize>| {
            let key = poll_fn(|cx| alarms.poll_due(cx).map_or(Poll::Pending, Poll::Ready)).await;
            (key, start.elapsed().as_secs())
        };
        [2, 9, 9, 4].into_iter().enumerate().for_each(|(key, s)| set(&mut alarms, key, Some(s)));
        assert!(tokio::time::timeout(Duration::ZERO, next(&mut alarms)).await.is_err());
        set(&mut alarms, 3, Some(1));
        assert_eq!(next(&mut alarms).await, (3, 1));
        assert!(tokio::time::timeout(Duration::ZERO, next(&mut alarms)).await.is_err());
        set(&mut alarms, 0, None);
        assert_eq!([next(&mut alarms).await, next(&mut alarms).await], [(1, 9), (2, 9)]);
    }
}
