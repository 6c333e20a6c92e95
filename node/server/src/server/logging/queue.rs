//! A bounded queue between the threads that log and the one thread that writes.
//!
//! Adding a line never waits for the output. Lines that do not fit, or whose write fails, are counted, and the count
//! is written in their place when the output works again.

use std::{
    collections::VecDeque,
    io::{self, Write},
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    thread,
    time::Duration,
};

pub(super) struct Queue {
    bytes_max: usize,
    state: Mutex<State>,
    filled: Condvar,
    drained: Condvar,
}

#[derive(Default)]
struct State {
    entries: VecDeque<Entry>,
    bytes: usize,
    /// An entry is queued or being written.
    busy: bool,
}

enum Entry {
    Line(Vec<u8>),
    /// This many consecutive lines did not fit.
    Gap(u64),
}

impl Queue {
    /// Starts the writer thread, which runs until the process exits. `notice` formats a count of dropped lines.
    pub fn start(
        output: impl Write + Send + 'static,
        bytes_max: usize,
        notice: impl Fn(u64) -> String + Send + 'static,
    ) -> io::Result<Arc<Self>> {
        let queue =
            Arc::new(Self { bytes_max, state: Mutex::default(), filled: Condvar::new(), drained: Condvar::new() });
        let writer = queue.clone();
        thread::Builder::new().name("log".into()).spawn(move || writer.copy_to(output, notice))?;
        Ok(queue)
    }

    /// Adds a line that may exceed the limit by a quarter, so that ordinary lines cannot crowd out a fatal error.
    pub fn push_important(&self, line: &[u8]) {
        self.push(line, self.bytes_max + self.bytes_max / 4);
    }

    /// Waits at most `limit` for the queue to be written, and returns whether it was.
    pub fn drain(&self, limit: Duration) -> bool {
        let waited = self.drained.wait_timeout_while(self.lock(), limit, |state| state.busy);
        !waited.unwrap_or_else(PoisonError::into_inner).0.busy
    }

    fn push(&self, line: &[u8], bytes_max: usize) {
        let mut state = self.lock();
        if state.bytes + line.len() <= bytes_max {
            state.bytes += line.len();
            state.entries.push_back(Entry::Line(line.to_vec()));
        } else if let Some(Entry::Gap(lines)) = state.entries.back_mut() {
            *lines += 1;
        } else {
            state.entries.push_back(Entry::Gap(1));
        }
        if !std::mem::replace(&mut state.busy, true) {
            self.filled.notify_one();
        }
    }

    fn pop(&self) -> Entry {
        let mut state = self.lock();
        loop {
            if let Some(entry) = state.entries.pop_front() {
                if let Entry::Line(line) = &entry {
                    state.bytes -= line.len();
                }
                return entry;
            }
            state.busy = false;
            self.drained.notify_all();
            state = self.filled.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// One write per line, so that lines stay whole when processes share a pipe.
    fn copy_to(&self, mut output: impl Write, notice: impl Fn(u64) -> String) {
        let mut dropped = 0;
        loop {
            let entry = self.pop();
            if let Entry::Gap(lines) = entry {
                dropped += lines;
            }
            if dropped > 0 && output.write_all(notice(dropped).as_bytes()).is_ok() {
                dropped = 0;
            }
            if let Entry::Line(line) = entry
                && output.write_all(&line).is_err()
            {
                dropped += 1;
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The subscriber passes each event in a single call.
impl Write for &Queue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.push(line, self.bytes_max);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, Sender, channel};

    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    /// Reports each write, then blocks: it fails on receiving an error, and succeeds once the sender is gone.
    struct Output(Sender<String>, Receiver<io::ErrorKind>);

    impl Write for Output {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            self.0.send(String::from_utf8_lossy(line).into()).unwrap();
            self.1.recv().map_or(Ok(line.len()), |kind| Err(kind.into()))
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// A queue of 8 bytes whose writer is blocked in its first line.
    fn stalled() -> (Arc<Queue>, Receiver<String>, Sender<io::ErrorKind>) {
        let ((report, written), (gate, results)) = (channel(), channel());
        let queue = Queue::start(Output(report, results), 8, |lines| format!("{lines} dropped")).unwrap();
        (&*queue).write_all(b"first").unwrap();
        assert_eq!(written.recv_timeout(LONG).unwrap(), "first");
        (queue, written, gate)
    }

    #[test]
    fn lines_beyond_the_limit_are_replaced_by_their_count() {
        let (queue, written, gate) = stalled();
        assert!(!queue.drain(Duration::ZERO), "a line is still being written");
        for line in ["aaaa", "bbbb", "cccc", "dddd", "e"] {
            (&*queue).write_all(line.as_bytes()).unwrap();
        }
        queue.push_important(b"!");
        drop(gate);
        assert!(queue.drain(LONG));
        (&*queue).write_all(b"later").unwrap();
        assert!(queue.drain(LONG));
        assert_eq!(written.try_iter().collect::<Vec<_>>(), ["aaaa", "bbbb", "3 dropped", "!", "later"]);
    }

    #[test]
    fn a_failed_write_counts_as_a_dropped_line() {
        let (queue, written, gate) = stalled();
        gate.send(io::ErrorKind::StorageFull).unwrap();
        drop(gate);
        (&*queue).write_all(b"next").unwrap();
        assert!(queue.drain(LONG));
        assert_eq!(written.try_iter().collect::<Vec<_>>(), ["1 dropped", "next"]);
    }
}
