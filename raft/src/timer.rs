//! Sleeps and timeouts.
//!
//! In production these are tokio's timers. In a simulation they also report their deadline, their expiry and the source
//! location that created them. All simulated code must use this module, or the simulator would not wake the node in
//! time. `node/tests/structure/` enforces this.

#[cfg(not(feature = "simulation"))]
pub use tokio::time::{Sleep, Timeout, sleep, sleep_until, timeout, timeout_at};

#[cfg(feature = "simulation")]
pub use simulated::{Sleep, Timeout, sleep, sleep_until, timeout, timeout_at};

#[cfg(feature = "simulation")]
mod simulated {
    use std::{
        future::Future,
        panic::Location,
        pin::Pin,
        task::{Context, Poll, ready},
        time::Duration,
    };

    use tokio::time::{self, Instant, error::Elapsed};

    use crate::points;

    /// Reports a timer to the simulator.
    #[derive(Debug)]
    struct Reporter {
        set: &'static Location<'static>,
        /// The deadline, until the first pending poll reports it.
        due: Option<Instant>,
    }

    impl Reporter {
        #[track_caller]
        fn new(due: Option<Instant>) -> Self {
            Self { set: Location::caller(), due }
        }

        fn polled<T>(&mut self, poll: Poll<T>) -> Poll<T> {
            if let Some(due) = self.due.take_if(|_| poll.is_pending()) {
                points::waits(due);
            }
            poll
        }
    }

    #[derive(Debug)]
    pub struct Sleep {
        reporter: Reporter,
        timer: Pin<Box<time::Sleep>>,
    }

    impl Sleep {
        pub fn reset(mut self: Pin<&mut Self>, deadline: Instant) {
            self.timer.as_mut().reset(deadline);
            // Report now, because a task that is already waiting may not poll again.
            points::waits(deadline);
        }
    }

    impl Future for Sleep {
        type Output = ();

        fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
            let Self { reporter, timer } = self.get_mut();
            ready!(reporter.polled(timer.as_mut().poll(cx)));
            points::timer(reporter.set);
            Poll::Ready(())
        }
    }

    #[track_caller]
    pub fn sleep(duration: Duration) -> Sleep {
        let timer = Box::pin(time::sleep(duration));
        Sleep { reporter: Reporter::new(Some(timer.deadline())), timer }
    }

    #[track_caller]
    pub fn sleep_until(deadline: Instant) -> Sleep {
        Sleep { reporter: Reporter::new(Some(deadline)), timer: Box::pin(time::sleep_until(deadline)) }
    }

    /// A future with a deadline.
    #[derive(Debug)]
    pub struct Timeout<F> {
        reporter: Reporter,
        work: Pin<Box<time::Timeout<F>>>,
    }

    impl<F: Future> Future for Timeout<F> {
        type Output = Result<F::Output, Elapsed>;

        fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
            let Self { reporter, work } = self.get_mut();
            let result = ready!(reporter.polled(work.as_mut().poll(cx)));
            if result.is_err() {
                points::timer(reporter.set);
            }
            Poll::Ready(result)
        }
    }

    #[track_caller]
    pub fn timeout<F: IntoFuture>(duration: Duration, work: F) -> Timeout<F::IntoFuture> {
        Timeout {
            reporter: Reporter::new(Instant::now().checked_add(duration)),
            work: Box::pin(time::timeout(duration, work)),
        }
    }

    #[track_caller]
    pub fn timeout_at<F: IntoFuture>(deadline: Instant, work: F) -> Timeout<F::IntoFuture> {
        Timeout { reporter: Reporter::new(Some(deadline)), work: Box::pin(time::timeout_at(deadline, work)) }
    }
}
