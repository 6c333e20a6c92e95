//! Broadcasts the effects of applied entries to subscribers such as feeds. Without subscribers, nothing is buffered.

use std::{fmt, sync::Arc};

use tokio::sync::broadcast::{self, error::RecvError};

use super::error::EffectsError;

/// The effects of one entry, identical on every replica.
pub struct Effects<E> {
    /// Index of the entry in the cell's log.
    pub index: u64,
    pub effects: Arc<Vec<E>>,
}

impl<E> Clone for Effects<E> {
    fn clone(&self) -> Self {
        Self { index: self.index, effects: self.effects.clone() }
    }
}

impl<E: fmt::Debug> fmt::Debug for Effects<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Effects").field("index", &self.index).field("effects", &self.effects).finish()
    }
}

/// An item of the broadcast channel.
pub(super) enum EffectEvent<E> {
    Effects(Effects<E>),
    /// Installing a snapshot skipped this many entries.
    Gap(u64),
}

impl<E> Clone for EffectEvent<E> {
    fn clone(&self) -> Self {
        match self {
            EffectEvent::Effects(effects) => EffectEvent::Effects(effects.clone()),
            EffectEvent::Gap(missed) => EffectEvent::Gap(*missed),
        }
    }
}

/// A subscription to a cell's effects.
pub struct Subscription<E>(broadcast::Receiver<EffectEvent<E>>);

impl<E> fmt::Debug for Subscription<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscription").field("waiting", &self.0.len()).finish()
    }
}

impl<E> Subscription<E> {
    pub(super) fn new(receiver: broadcast::Receiver<EffectEvent<E>>) -> Self {
        Self(receiver)
    }

    /// Waits for the next entry that has effects.
    ///
    /// # Errors
    /// Fails if the cell has stopped, or if entries were missed because the subscriber was too slow or a snapshot
    /// skipped them.
    pub async fn next(&mut self) -> Result<Effects<E>, EffectsError> {
        match self.0.recv().await {
            Ok(EffectEvent::Effects(effects)) => Ok(effects),
            Ok(EffectEvent::Gap(missed)) | Err(RecvError::Lagged(missed)) => Err(EffectsError::Lagged(missed)),
            Err(RecvError::Closed) => Err(EffectsError::Closed),
        }
    }
}
