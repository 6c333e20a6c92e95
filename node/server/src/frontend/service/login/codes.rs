//! Codes that people type: TOTP (RFC 6238 with SHA-1, six digits and 30 s) and recovery codes.

use stakehold_actors::domain::customers::{
    credentials::{Digest, Secret, UserName},
    factors::{Factor, FactorKind, FactorUse},
};
use stakehold_raft::seam::Entropy;
use totp_rs::{Algorithm, Builder};

pub const TOTP_DIGITS: usize = 6;
const STEP_S: u64 = 30;
const SEED_BYTES: usize = 20;
const ISSUER: &str = "Stakehold";
const RECOVERY_CODES: usize = 10;

pub fn new_seed(entropy: &dyn Entropy) -> Secret {
    Secret(std::iter::repeat_with(|| entropy.next_u64().to_le_bytes()).flatten().take(SEED_BYTES).collect())
}

/// The seed in base 32, and the URI that authenticator apps read from a QR code.
pub fn provisioning(seed: &Secret, user: &UserName) -> (String, String) {
    let secret = totp_rs::Secret::from(seed.0.as_slice()).to_base32();
    let label = user.as_str().replace('+', "%2B").replace('@', "%40");
    let uri = format!("otpauth://totp/{ISSUER}:{label}?secret={secret}&issuer={ISSUER}");
    (secret, uri)
}

/// The time step of the code, if it is the current one or a neighbour.
pub fn totp_step(seed: &Secret, code: &str, now_ms: u64) -> Option<u64> {
    let builder = Builder::new().with_algorithm(Algorithm::SHA1).with_digits(TOTP_DIGITS as u8).with_skew(1);
    let totp = builder.with_step_duration(STEP_S).with_secret(seed.0.as_slice()).build().ok()?;
    totp.check(&normalise(code), now_ms / 1_000)
}

/// Codes of 80 bits, and their hashes.
pub fn new_recovery_codes(entropy: &dyn Entropy) -> (Vec<String>, Vec<Digest>) {
    let group = || format!("{:05x}", entropy.next_u64() >> 44);
    let codes = std::iter::repeat_with(|| [group(), group(), group(), group()].join("-")).take(RECOVERY_CODES);
    codes.map(|code| (code.clone(), Digest::of(normalise(&code).as_bytes()))).unzip()
}

/// `None` for a wrong TOTP code. Only the cell can check a recovery code.
pub fn check(factors: &[Factor], code: &str, now_ms: u64) -> Option<FactorUse> {
    let code = normalise(code);
    if code.len() != TOTP_DIGITS {
        return Some(FactorUse::RecoveryCode(Digest::of(code.as_bytes())));
    }
    let factor = factors.iter().find(|factor| factor.label.kind == FactorKind::Totp)?;
    Some(FactorUse::Factor { id: factor.label.id, counter: totp_step(&factor.secret, &code, now_ms)? })
}

/// Apps show codes in groups, and people copy them so.
fn normalise(code: &str) -> String {
    code.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first vector of RFC 6238, appendix B, is 94287082 at 59 s.
    #[test]
    fn a_code_is_valid_in_its_step_and_the_two_beside_it() {
        let seed = Secret(b"12345678901234567890".to_vec());
        let steps = [0, 59, 89, 90].map(|seconds| totp_step(&seed, " 287 082\n", seconds * 1_000));
        assert_eq!(steps, [Some(1), Some(1), Some(1), None]);
        assert_eq!(totp_step(&seed, "287083", 59_000), None);
    }
}
