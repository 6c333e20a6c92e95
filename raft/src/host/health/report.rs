//! The health report with which a node replies to a [time request](super::clocks).
//!
//! All versions read this format, so a new field must come last and be optional.

use std::time::Duration;

use bytes::{Buf, BufMut};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Report {
    /// Its clock, in milliseconds since the Unix epoch.
    pub now_ms: u64,
    /// The newest format that it supports.
    pub format: u16,
    /// How many nodes it [reaches](super::reach).
    pub reaches: u16,
    /// Whether its disk is slow or nearly full, so that other nodes should lead.
    pub poor_disk: bool,
    /// Its longest election timeout.
    pub lease: Duration,
}

impl Report {
    pub fn put(&self, to: &mut impl BufMut) {
        to.put_u64_le(self.now_ms);
        to.put_u16_le(self.format);
        to.put_u16_le(self.reaches);
        to.put_u8(self.poor_disk.into());
        to.put_u32_le(self.lease.as_millis().try_into().unwrap_or(u32::MAX));
    }

    /// Decodes a report, ignoring trailing fields from newer versions.
    pub fn take(mut body: impl Buf) -> Option<Self> {
        Some(Self {
            now_ms: body.try_get_u64_le().ok()?,
            format: body.try_get_u16_le().ok()?,
            reaches: body.try_get_u16_le().ok()?,
            poor_disk: body.try_get_u8().ok()? == 1,
            lease: Duration::from_millis(body.try_get_u32_le().ok()?.into()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_are_compatible_across_versions() {
        let lease = Duration::from_millis(500);
        let report = Report { now_ms: 1_700_000_000_000, format: 2, reaches: 4, poor_disk: true, lease };
        let mut bytes = Vec::new();
        report.put(&mut bytes);
        assert_eq!(
            bytes,
            [0, 0x68, 0xe5, 0xcf, 0x8b, 1, 0, 0, 2, 0, 4, 0, 1, 0xf4, 1, 0, 0],
            "other versions read this"
        );
        assert_eq!(Report::take(&bytes[..]), Some(report));
        assert_eq!(Report::take(&[&bytes[..], b"more"].concat()[..]), Some(report));
        assert_eq!(Report::take(&bytes[..16]), None);
    }
}
