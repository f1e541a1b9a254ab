//! In which hours of its last four weeks a device was active.

/// A ring of one bit an hour, which ends with the latest active hour.
#[derive(Clone, Debug)]
pub(crate) struct ActiveHours {
    /// Hours since 1970.
    latest: u64,
    bits: [u8; BYTES],
}

impl Default for ActiveHours {
    fn default() -> Self {
        Self::from_stored(0, &[])
    }
}

impl ActiveHours {
    pub(crate) fn from_stored(latest: u64, bits: &[u8]) -> Self {
        let bits = bits.try_into().unwrap_or([0; BYTES]);
        Self { latest, bits }
    }

    /// The latest hour, and the bits.
    pub(crate) fn to_stored(&self) -> (u64, &[u8]) {
        (self.latest, &self.bits)
    }

    /// Records activity in an hour since 1970.
    pub(crate) fn mark(&mut self, hour: u64) {
        if hour + HOURS <= self.latest {
            return;
        }
        for skipped in (self.latest + 1..hour).take(HOURS as usize) {
            let (byte, mask) = position(skipped);
            self.bits[byte] &= !mask;
        }
        let (byte, mask) = position(hour);
        self.bits[byte] |= mask;
        self.latest = self.latest.max(hour);
    }

    /// The active hours, the earliest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = u64> {
        let hours = (self.latest + 1).saturating_sub(HOURS)..=self.latest;
        hours.filter(|hour| {
            let (byte, mask) = position(*hour);
            self.bits[byte] & mask != 0
        })
    }
}

fn position(hour: u64) -> (usize, u8) {
    ((hour % HOURS / 8) as usize, 1 << (hour % 8))
}

const HOURS: u64 = 28 * 24;
const BYTES: usize = HOURS as usize / 8;
