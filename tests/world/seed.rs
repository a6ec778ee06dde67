//! Random numbers that depend only on their seed. A test takes that seed from [`crate::sampling::seed`].

/// A stream of random numbers.
pub struct Seed(u64);

impl From<u64> for Seed {
    fn from(number: u64) -> Self {
        Self(number)
    }
}

impl Seed {
    /// A separate stream for one part of a test, so that parts do not influence each other.
    #[must_use]
    pub fn fork(&self, part: usize) -> Self {
        let mut fork = Self(self.0 ^ (part as u64 + 1).wrapping_mul(0xd6e8_feb8_6659_fd93));
        fork.below(1);
        fork
    }

    /// The value of `KUBOARD_HA_SEED` that repeats this stream. Call it before the first number is taken.
    pub fn number(&self) -> u64 {
        self.0
    }

    /// The next number, 0 to `below` - 1.
    pub fn below(&mut self, below: usize) -> usize {
        // splitmix64 (Steele, Lea, Flood 2014) works with any seed, also 0.
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^= mixed >> 31;
        usize::try_from(mixed % below.max(1) as u64).expect("it is below a usize")
    }

    /// Changes the order at random.
    pub fn shuffle<T>(&mut self, things: &mut [T]) {
        for last in (1..things.len()).rev() {
            things.swap(last, self.below(last + 1));
        }
    }
}
