//! Waiting for time to pass. In a node these are tokio's timers and nothing else; a simulation is told
//! until when one is waited for, when it goes off, and where in the code it was set. No other code that a simulation
//! runs sets a timer, or the node would sleep through it there: a test reads the sources.

#[cfg(not(feature = "simulation"))]
pub use tokio::time::{Sleep, Timeout, sleep, sleep_until, timeout, timeout_at};

#[cfg(feature = "simulation")]
pub use told::{Sleep, Timeout, sleep, sleep_until, timeout, timeout_at};

#[cfg(feature = "simulation")]
mod told {
    use std::{
        future::Future,
        panic::Location,
        pin::Pin,
        task::{Context, Poll, ready},
        time::Duration,
    };

    use tokio::time::{self, Instant, error::Elapsed};

    use crate::points;

    /// What is told of a timer.
    #[derive(Debug)]
    struct Told {
        set: &'static Location<'static>,
        /// When it is due, until somebody has had to wait for that.
        due: Option<Instant>,
    }

    impl Told {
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
        told: Told,
        timer: Pin<Box<time::Sleep>>,
    }

    impl Sleep {
        pub fn reset(mut self: Pin<&mut Self>, deadline: Instant) {
            self.timer.as_mut().reset(deadline);
            // Whoever waits already need not look again.
            points::waits(deadline);
        }
    }

    impl Future for Sleep {
        type Output = ();

        fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
            let Self { told, timer } = self.get_mut();
            ready!(told.polled(timer.as_mut().poll(cx)));
            points::timer(told.set);
            Poll::Ready(())
        }
    }

    #[track_caller]
    pub fn sleep(duration: Duration) -> Sleep {
        let timer = Box::pin(time::sleep(duration));
        Sleep { told: Told::new(Some(timer.deadline())), timer }
    }

    #[track_caller]
    pub fn sleep_until(deadline: Instant) -> Sleep {
        Sleep { told: Told::new(Some(deadline)), timer: Box::pin(time::sleep_until(deadline)) }
    }

    /// What may take no longer than until a timer goes off.
    #[derive(Debug)]
    pub struct Timeout<F> {
        told: Told,
        work: Pin<Box<time::Timeout<F>>>,
    }

    impl<F: Future> Future for Timeout<F> {
        type Output = Result<F::Output, Elapsed>;

        fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
            let Self { told, work } = self.get_mut();
            let result = ready!(told.polled(work.as_mut().poll(cx)));
            if result.is_err() {
                points::timer(told.set);
            }
            Poll::Ready(result)
        }
    }

    #[track_caller]
    pub fn timeout<F: IntoFuture>(duration: Duration, work: F) -> Timeout<F::IntoFuture> {
        Timeout { told: Told::new(Instant::now().checked_add(duration)), work: Box::pin(time::timeout(duration, work)) }
    }

    #[track_caller]
    pub fn timeout_at<F: IntoFuture>(deadline: Instant, work: F) -> Timeout<F::IntoFuture> {
        Timeout { told: Told::new(Some(deadline)), work: Box::pin(time::timeout_at(deadline, work)) }
    }
}
