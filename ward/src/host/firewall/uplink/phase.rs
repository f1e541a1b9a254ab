//! Decides when a box interrupts its device's link and its own.

use std::time::Duration;

/// Each with the time since the boot at which it began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    #[default]
    Connected,
    /// The device does not see the loss yet. Its link would return later than the uplink, and many
    /// devices close their connections.
    Lost(Duration),
    /// The uplink has returned after a short loss, perhaps in another subnet.
    Probing(Duration),
    Interrupted(Duration),
}

/// The uplink at one check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Carrier {
    Present,
    Absent,
    /// It is present, and was absent since the last check.
    Returned,
}

impl Phase {
    /// `probe` returns whether the box's address is still valid.
    pub(super) fn next(
        self,
        carrier: Carrier,
        now: Duration,
        probe: impl FnOnce() -> bool,
    ) -> Self {
        match (self, carrier) {
            (Self::Connected, Carrier::Present) => self,
            (Self::Connected | Self::Probing(_), Carrier::Absent) => Self::Lost(now),
            (Self::Connected | Self::Probing(_), Carrier::Returned) => Self::Probing(now),

            (Self::Lost(since), Carrier::Absent) if now < since + HIDDEN_LOSS_MAX => self,
            (Self::Lost(_), Carrier::Absent) => Self::Interrupted(now),
            (Self::Lost(_), Carrier::Present | Carrier::Returned) => Self::Probing(now),

            (Self::Probing(since), Carrier::Present) => {
                if probe() {
                    Self::Connected
                } else if now < since + PROBING_MAX {
                    self
                } else {
                    Self::Interrupted(now)
                }
            }

            (Self::Interrupted(_), Carrier::Absent) => self,
            (Self::Interrupted(since), _) if now < since + INTERRUPTION_MIN => self,
            (Self::Interrupted(_), Carrier::Present | Carrier::Returned) => Self::Connected,
        }
    }

    pub(super) fn is_interrupted(self) -> bool {
        matches!(self, Self::Interrupted(_))
    }
}

// Checks are about a second apart, so each of these ends between two of them.
const HIDDEN_LOSS_MAX: Duration = Duration::from_millis(4_500);
const PROBING_MAX: Duration = Duration::from_millis(2_500);
/// Linux may not report a loss of less than a second.
const INTERRUPTION_MIN: Duration = Duration::from_millis(1_500);

#[cfg(test)]
mod tests {
    use super::*;

    /// A letter for each second. The uplink is absent (`_`), has returned (`r`), or is present with
    /// answers (`#`) or without (`?`). The device's link is up (`#`) or down (`_`).
    #[track_caller]
    fn check([uplink, expected]: [&str; 2]) {
        let mut phase = Phase::default();
        let mut device = String::new();
        for (letter, second) in uplink.chars().zip(0..) {
            let carrier = match letter {
                '_' => Carrier::Absent,
                'r' => Carrier::Returned,
                _ => Carrier::Present,
            };
            phase = phase.next(carrier, Duration::from_secs(second), || letter == '#');
            device.push(if phase.is_interrupted() { '_' } else { '#' });
        }
        assert_eq!(device, expected);
    }

    #[test]
    fn the_device_sees_no_short_loss_and_no_outage_of_other_hosts() {
        check(["#_____r??###", "############"]);
        check(["#r_r_r_r_r##", "############"]);
        check(["#??????????#", "############"]);
    }

    #[test]
    fn the_device_sees_a_long_loss_until_it_ends() {
        check(["#________r?????", "######___######"]);
        check(["#______r###", "######__###"]);
    }

    #[test]
    fn a_quick_move_interrupts_the_link_once() {
        check(["#r???????????", "####__#######"]);
        check(["#__r?????????", "######__#####"]);
    }
}
