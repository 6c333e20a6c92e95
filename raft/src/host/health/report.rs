//! The health report with which a node replies to a [time request](super::clocks).
//!
//! All versions read this format, so a new field must come last and be optional.

use std::time::Duration;

use bytes::{Buf, BufMut};

use crate::host::formats;

/// A node's report. Optional fields are `None` if its version predates them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Report {
    /// Its clock, in milliseconds since the Unix epoch.
    pub now_ms: u64,
    /// The newest format that it supports.
    pub format: u16,
    /// How many nodes it [reaches](super::reach).
    pub reaches: Option<u16>,
    /// Whether its disk is slow or nearly full, so that other nodes should lead.
    pub poor_disk: bool,
    /// Its longest election timeout.
    pub lease: Option<Duration>,
}

impl Report {
    pub fn put(&self, to: &mut impl BufMut) {
        to.put_u64_le(self.now_ms);
        to.put_u16_le(self.format);
        let Some(reaches) = self.reaches else { return };
        to.put_u16_le(reaches);
        to.put_u8(self.poor_disk.into());
        let Some(lease) = self.lease else { return };
        to.put_u32_le(lease.as_millis().try_into().unwrap_or(u32::MAX));
    }

    /// Decodes a report, ignoring trailing fields from newer versions.
    pub fn take(mut body: impl Buf) -> Option<Self> {
        Some(Self {
            now_ms: body.try_get_u64_le().ok()?,
            format: body.try_get_u16_le().unwrap_or(formats::FIRST),
            reaches: body.try_get_u16_le().ok(),
            poor_disk: body.try_get_u8() == Ok(1),
            lease: body.try_get_u32_le().ok().map(|ms| Duration::from_millis(ms.into())),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_are_compatible_across_versions() {
        let lease = Some(Duration::from_millis(500));
        let mut report = Report { now_ms: 1_700_000_000_000, format: 2, reaches: Some(4), poor_disk: true, lease };
        let mut bytes = Vec::new();
        report.put(&mut bytes);
        assert_eq!(
            bytes,
            [0, 0x68, 0xe5, 0xcf, 0x8b, 1, 0, 0, 2, 0, 4, 0, 1, 0xf4, 1, 0, 0],
            "other versions read this"
        );
        assert_eq!(Report::take(&bytes[..]), Some(report));
        assert_eq!(Report::take(&[&bytes[..], b"more"].concat()[..]), Some(report));
        report.lease = None;
        assert_eq!(Report::take(&bytes[..13]), Some(report), "it tells no timers yet");
        report.poor_disk = false;
        assert_eq!(Report::take(&bytes[..12]), Some(report), "nor times syncs");
        report.reaches = None;
        assert_eq!(Report::take(&bytes[..10]), Some(report), "nor counts peers");
        report.format = formats::FIRST;
        assert_eq!(Report::take(&bytes[..8]), Some(report), "nor knows formats");
        assert_eq!(Report::take(&bytes[..7]), None);
    }
}
