//! The key that signs stream tickets: one random record in the meta cell, written on first use.

use stakehold_raft::{CellId, meta::MetaCommand, timer};

use super::Auth;
use crate::{
    api::ApiError,
    shell::router::{RETRY_PAUSE, Router},
};

pub const SPACE: &str = "key";
const NAME: &[u8] = b"ticket";

pub fn read(router: &Router) -> Option<[u8; 32]> {
    let meta = router.host.cell(CellId::META)?;
    meta.read(|replica| replica.machine().meta().record(SPACE, NAME)?.value.as_slice().try_into().ok())
}

pub async fn ensure(auth: &Auth) -> Result<[u8; 32], ApiError> {
    let (router, deadline) = (&auth.router, auth.router.default_deadline());
    if read(router).is_none() {
        let value = (0..4).flat_map(|_| router.world.entropy.next_u64().to_le_bytes()).collect();
        // If another node wins the race, its key arrives below.
        let _ =
            auth.change_meta(MetaCommand::Put { space: SPACE.into(), key: NAME.into(), value, expect: Some(0) }).await;
    }
    while read(router).is_none() && router.now_ms() < deadline {
        timer::sleep(RETRY_PAUSE).await;
    }
    read(router).ok_or(ApiError::Unavailable)
}
