//! Limits the rate of a transfer.

use std::num::NonZeroU64;
use std::time::{Duration, Instant};

use super::deadline::Deadline;

/// After a stall, a transfer makes up for no more than this time at full speed.
const MAX_BURST: Duration = Duration::from_millis(100);

pub(crate) struct Throttle {
    bytes_per_second: f64,
    /// When the bytes so far would have passed at that rate.
    due: Instant,
}

impl Throttle {
    pub(crate) fn new(mib_per_second: NonZeroU64) -> Throttle {
        Throttle {
            bytes_per_second: mib_per_second.get().saturating_mul(1 << 20) as f64,
            due: Instant::now(),
        }
    }

    /// Waits for as long as these bytes take.
    pub(crate) fn pass(&mut self, bytes: u64) {
        self.due += self.due.elapsed().saturating_sub(MAX_BURST);
        self.due += Duration::from_secs_f64(bytes as f64 / self.bytes_per_second);
        let wait = self.due.saturating_duration_since(Instant::now());
        Deadline::after(wait).pause(wait);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mebibyte_takes_a_tenth_of_a_second_at_ten_per_second() {
        let began = Instant::now();
        let mut throttle = Throttle::new(NonZeroU64::new(10).unwrap());
        (0..16).for_each(|_| throttle.pass(1 << 16));
        assert!(began.elapsed() >= Duration::from_millis(99));
    }
}
