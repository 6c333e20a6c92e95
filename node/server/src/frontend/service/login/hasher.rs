//! Argon2id and passkey signatures on threads of low priority, so that a flood of logins cannot starve matching.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex, OnceLock, PoisonError, mpsc},
    thread,
    time::Duration,
};

use argon2::{Algorithm, Argon2, Params, Version};
use stakehold_actors::{
    api::ApiError,
    domain::customers::credentials::{Digest, PasswordHash},
};
use subtle::ConstantTimeEq as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use super::{BUSY, passwords};

const MEMORY_KIB: u32 = 19 * 1024;
const PASSES: u32 = 2;
const QUEUE_MAX: usize = 32;
/// A thread rests this long after a wrong password while half of the queue is taken. Low priority alone is not enough:
/// a hash also takes memory bandwidth, and a core that the other threads leave only briefly.
const STORM_PAUSE: Duration = Duration::from_millis(200);

type Job = Box<dyn FnOnce() + Send>;

pub(super) struct Hasher {
    places: Arc<Semaphore>,
    /// The threads start with the first login and end with the node.
    jobs: OnceLock<mpsc::Sender<Job>>,
}

/// The right to one hash. A queued job keeps its place even if its client has gone.
pub(super) struct Place {
    permit: OwnedSemaphorePermit,
    jobs: mpsc::Sender<Job>,
}

impl Default for Hasher {
    fn default() -> Self {
        Self { places: Arc::new(Semaphore::new(QUEUE_MAX)), jobs: OnceLock::new() }
    }
}

impl Hasher {
    pub fn enter(&self, threads: usize) -> Result<Place, ApiError> {
        self.place(self.places.clone().try_acquire_owned().map_err(|_| BUSY)?, threads)
    }

    /// For the operator, who gets the next free place.
    pub async fn wait(&self, threads: usize) -> Result<Place, ApiError> {
        self.place(self.places.clone().acquire_owned().await.map_err(|_| BUSY)?, threads)
    }

    fn place(&self, permit: OwnedSemaphorePermit, threads: usize) -> Result<Place, ApiError> {
        let jobs = match self.jobs.get() {
            Some(jobs) => jobs,
            None => start(threads).map(|jobs| self.jobs.get_or_init(|| jobs)).map_err(|_| BUSY)?,
        };
        Ok(Place { permit, jobs: jobs.clone() })
    }
}

fn start(threads: usize) -> std::io::Result<mpsc::Sender<Job>> {
    let (sender, jobs) = mpsc::channel::<Job>();
    let jobs = Arc::new(Mutex::new(jobs));
    for jobs in std::iter::repeat_n(jobs, threads) {
        thread::Builder::new().name("login".into()).spawn(move || {
            // Elsewhere, the priority belongs to the whole process.
            if cfg!(target_os = "linux")
                && let Err(error) = rustix::process::nice(10)
            {
                tracing::warn!(%error, "password hashing runs at normal priority");
            }
            let next = || jobs.lock().unwrap_or_else(PoisonError::into_inner).recv().ok();
            // Jobs parse clients' input with libraries. A panic there fails one login, not all later ones.
            std::iter::from_fn(next).for_each(|job| drop(catch_unwind(AssertUnwindSafe(job))));
        })?;
    }
    Ok(sender)
}

impl Place {
    pub async fn hash(self, password: &str, salt: [u8; 16]) -> Result<PasswordHash, ApiError> {
        let (password, like) = (passwords::normalised(password), blank(salt));
        Ok(PasswordHash { output: self.run(move || argon2id(&password, &like)).await?.map_err(|_| BUSY)?, ..like })
    }

    pub async fn verify(self, password: &str, stored: PasswordHash) -> Result<bool, ApiError> {
        let (password, places) = (password.to_owned(), self.permit.semaphore().clone());
        let check = move || -> argon2::Result<bool> {
            let fits = |text: &str| argon2id(text, &stored).map(|output| bool::from(output.0.ct_eq(&stored.output.0)));
            let normal = passwords::normalised(&password);
            // Older releases hashed a password as it was typed.
            let is_right = fits(&normal)? || (normal != password && fits(&password)?);
            if !is_right && places.available_permits() <= QUEUE_MAX / 2 {
                thread::sleep(STORM_PAUSE);
            }
            Ok(is_right)
        };
        self.run(check).await?.map_err(|_| BUSY)
    }

    /// For an unknown name. It takes as long as a wrong password, also when the queue is long.
    pub async fn verify_nothing(self, password: &str) -> Result<(), ApiError> {
        self.verify(password, blank([0; 16])).await.map(drop)
    }

    pub async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, ApiError> {
        let (Self { permit, jobs }, (reply, result)) = (self, oneshot::channel());
        let job = move || {
            let _ = reply.send(work());
            drop(permit);
        };
        jobs.send(Box::new(job)).map_err(|_| BUSY)?;
        result.await.map_err(|_| BUSY)
    }
}

/// The present costs, and an output that no password has.
fn blank(salt: [u8; 16]) -> PasswordHash {
    PasswordHash { memory_kib: MEMORY_KIB, passes: PASSES, salt, output: Digest([0; 32]) }
}

fn argon2id(password: &str, like: &PasswordHash) -> argon2::Result<Digest> {
    let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, Params::new(like.memory_kib, like.passes, 1, None)?);
    let mut output = [0; 32];
    argon2.hash_password_into(password.as_bytes(), &like.salt, &mut output)?;
    Ok(Digest(output))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_password_fits_in_every_unicode_form_and_a_hash_of_raw_bytes_still_works() {
        let (hasher, composed, decomposed) = (Hasher::default(), "gr\u{fc}ne Wiese", "gru\u{308}ne Wiese");
        let new = hasher.enter(1).unwrap().hash(decomposed, [1; 16]).await.unwrap();
        let old = PasswordHash { output: argon2id(decomposed, &new).unwrap(), ..new };
        assert_ne!(old, new);
        for (typed, stored, fits) in
            [(composed, new, true), (decomposed, new, true), (decomposed, old, true), ("grune Wiese", new, false)]
        {
            assert_eq!(hasher.enter(1).unwrap().verify(typed, stored).await, Ok(fits), "{typed}");
        }
    }
}
