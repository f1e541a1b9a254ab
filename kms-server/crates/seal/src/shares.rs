//! Shares of a seal's secret (Shamir, k of n), and the text that people write down.
//!
//! ```text
//! "WARD1-" ‖ base32( cluster 4 ‖ fingerprint 8 ‖ threshold 1 ‖ number 1 ‖ value 32 ‖ check 4 )
//! ```
//!
//! The alphabet is Crockford's, in groups of five. Case, spaces and hyphens do not count, and O, I
//! and L are read as digits.

use envelope::id::ClusterId;
use envelope::secret::SecretKey;
use rand::rand_core::UnwrapErr;
use rand::rngs::SysRng;
use ring::digest::{SHA256, digest};
use vsss_rs::Gf256;
use zeroize::Zeroizing;

use super::SealSecret;

pub const SHARES_MAX: u8 = 16;

/// One share, wiped when dropped.
pub struct Share(Box<Zeroizing<[u8; BYTES]>>);

impl Share {
    /// Makes the secret of a new seal, and its shares.
    pub fn split(
        cluster: ClusterId,
        threshold: u8,
        count: u8,
    ) -> Result<(SealSecret, Vec<Self>), ShareError> {
        if !(2..=count).contains(&threshold) || count > SHARES_MAX {
            return Err(ShareError::Counts);
        }
        let secret = SealSecret::of_shares(SecretKey::generate());
        let key = secret.key().expose();
        let random = UnwrapErr(SysRng);
        let points = Gf256::split_bytes(threshold.into(), count.into(), key, random);
        let points = Zeroizing::new(points.map_err(|_| ShareError::Counts)?);
        let shares = points.iter().map(|point| {
            let mut bytes = Box::new(Zeroizing::new([0; BYTES]));
            bytes[CLUSTER].copy_from_slice(&cluster.as_bytes()[CLUSTER]);
            bytes[SEAL].copy_from_slice(&secret.fingerprint());
            bytes[THRESHOLD] = threshold;
            bytes[POINT].copy_from_slice(point);
            let check = checksum(&bytes);
            bytes[CHECK].copy_from_slice(&check);
            Self(bytes)
        });
        let shares = shares.collect();
        Ok((secret, shares))
    }

    /// Reads what a person typed.
    pub fn parse(text: &str) -> Result<Self, ShareError> {
        let ignored = |it: &char| it.is_whitespace() || matches!(it, '-' | '\u{2013}' | '\u{feff}');
        let mut letters = text.chars().filter(|it| !ignored(it)).map(canonical);
        if !letters.by_ref().take(PREFIX.len()).eq(PREFIX.chars()) {
            return Err(ShareError::NotAShare);
        }
        let mut bytes = Box::new(Zeroizing::new([0; BYTES]));
        let mut found = 0;
        for letter in letters {
            let value = ALPHABET.find(letter);
            let value = value.ok_or(ShareError::Letter {
                group: found / GROUP + 1,
            })?;
            for bit in (0..5).filter(|bit| value & (0x10 >> bit) != 0 && found < LETTERS) {
                let at = found * 5 + bit;
                bytes[at / 8] |= 0x80 >> (at % 8);
            }
            found += 1;
        }
        if found != LETTERS {
            return Err(ShareError::Length { found });
        }
        if bytes[CHECK] == checksum(&bytes) {
            Ok(Self(bytes))
        } else {
            Err(ShareError::Mistyped)
        }
    }

    /// What a person writes down.
    #[must_use]
    pub fn text(&self) -> Zeroizing<String> {
        let mut text = Zeroizing::new(String::with_capacity(2 * LETTERS));
        text.push_str(PREFIX);
        for letter in 0..LETTERS {
            if letter % GROUP == 0 {
                text.push('-');
            }
            let bits = (letter * 5..letter * 5 + 5).map(|at| self.0[at / 8] >> (7 - at % 8) & 1);
            let value = bits.fold(0, |value, bit| value << 1 | usize::from(bit));
            text.push(char::from(ALPHABET.as_bytes()[value]));
        }
        text
    }

    /// Which share of its set it is, from 1.
    #[must_use]
    pub fn number(&self) -> u8 {
        self.0[POINT.start]
    }

    /// How many shares of its set are needed.
    #[must_use]
    pub fn threshold(&self) -> u8 {
        self.0[THRESHOLD]
    }

    /// The name of its seal.
    #[must_use]
    pub fn seal_name(&self) -> String {
        format!("shares:{}", hex::encode(&self.0[SEAL]))
    }

    /// Checks that it belongs to one of the seals of a cluster or of a backup.
    ///
    /// # Errors
    /// It is another cluster's, or of another set.
    pub fn check_belongs<'a>(
        &self,
        cluster: ClusterId,
        seals: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), ShareError> {
        if self.0[CLUSTER] != cluster.as_bytes()[CLUSTER] {
            return Err(ShareError::OtherCluster);
        }
        let seal = self.seal_name();
        if seals.into_iter().any(|name| name == seal) {
            Ok(())
        } else {
            Err(ShareError::UnknownSet { seal })
        }
    }
}

/// Different shares of one seal.
#[derive(Default)]
pub struct ShareSet(Vec<Share>);

impl ShareSet {
    /// Adds a share.
    ///
    /// # Errors
    /// It is there already, or belongs to another set than the others. The set is unchanged then.
    pub fn add(&mut self, share: Share) -> Result<(), ShareError> {
        if let Some(first) = self.0.first() {
            if first.0[CLUSTER] != share.0[CLUSTER] {
                return Err(ShareError::OtherCluster);
            }
            if first.0[..POINT.start] != share.0[..POINT.start] {
                return Err(ShareError::MixedSets);
            }
        }
        let number = share.number();
        if self.0.iter().any(|known| known.number() == number) {
            return Err(ShareError::Doubled { number });
        }
        self.0.push(share);
        Ok(())
    }

    /// The shares, in the order in which they were added.
    #[must_use]
    pub fn shares(&self) -> &[Share] {
        &self.0
    }

    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.0
            .first()
            .is_some_and(|first| self.0.len() >= first.threshold().into())
    }

    /// Computes the secret from all of them, so that each is checked.
    ///
    /// # Errors
    /// There are too few, or the result is not the secret that they name.
    pub fn combine(&self) -> Result<SealSecret, ShareError> {
        let first = self.0.first().filter(|_| self.is_complete());
        let first = first.ok_or(ShareError::TooFew {
            found: self.0.len(),
            needed: self.0.first().map_or(2, Share::threshold),
        })?;
        let points: Vec<_> = self.0.iter().map(|share| share.0[POINT].to_vec()).collect();
        let points = Zeroizing::new(points);
        let bytes = Gf256::combine_bytes(&*points).map_err(|_| ShareError::WrongSecret)?;
        let key = SecretKey::from_slice(&Zeroizing::new(bytes));
        let secret = SealSecret::of_shares(key.map_err(|_| ShareError::WrongSecret)?);
        if secret.name() == first.seal_name() {
            Ok(secret)
        } else {
            Err(ShareError::WrongSecret)
        }
    }
}

/// Why a share or a set of them is refused. None has a part of a share's value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShareError {
    /// The prefix is missing.
    #[error("this is no share: a share begins with {PREFIX}")]
    NotAShare,
    #[error("group {group} after {PREFIX} has a character that no share has; type it again")]
    Letter {
        /// Which group, from 1.
        group: usize,
    },
    #[error("a share has {LETTERS} characters after {PREFIX}, this one has {found}; type it again")]
    Length { found: usize },
    #[error("the share is mistyped: its checksum does not match; type it again")]
    Mistyped,
    #[error("share {number} was entered already; enter another one")]
    Doubled { number: u8 },
    #[error("this share belongs to another cluster; enter one of this cluster")]
    OtherCluster,
    /// Of a set that is no seal here.
    #[error(
        "this share belongs to {seal}, an older or newer set that is no seal here; enter one of \
         the right set"
    )]
    UnknownSet { seal: String },
    #[error("this share belongs to another set than the shares before it; enter one of that set")]
    MixedSets,
    #[error("{found} shares were entered, {needed} are needed")]
    TooFew { found: usize, needed: u8 },
    #[error("these shares do not yield the seal's secret: one was altered; try other shares")]
    WrongSecret,
    #[error("a seal has 2 to {SHARES_MAX} shares, and a threshold from 2 to their count")]
    Counts,
}

fn canonical(letter: char) -> char {
    match letter.to_ascii_uppercase() {
        'O' => '0',
        'I' | 'L' => '1',
        other => other,
    }
}

fn checksum(bytes: &[u8; BYTES]) -> [u8; 4] {
    let hash = digest(&SHA256, &bytes[..CHECK.start]);
    *hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes")
}

const PREFIX: &str = "WARD1";
const ALPHABET: &str = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const GROUP: usize = 5;
const BYTES: usize = 50;
const LETTERS: usize = BYTES * 8 / 5;
const CLUSTER: std::ops::Range<usize> = 0..4;
const SEAL: std::ops::Range<usize> = 4..12;
const THRESHOLD: usize = 12;
/// The number and the value, as the library has them.
const POINT: std::ops::Range<usize> = 13..46;
const CHECK: std::ops::Range<usize> = 46..BYTES;

#[cfg(test)]
impl Share {
    /// The same with another value, and a checksum that matches.
    pub(super) fn altered(mut self) -> Self {
        self.0[POINT.end - 1] ^= 1;
        let check = checksum(&self.0);
        self.0[CHECK].copy_from_slice(&check);
        self
    }
}
