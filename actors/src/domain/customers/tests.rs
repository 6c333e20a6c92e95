use stakehold_raft::machine::Stamp;

use super::{
    credentials::{Digest, NameKey, Network, PasswordHash, Secret, UserName},
    factors::*,
    keys::*,
    login::{
        LoginOutcome::{Challenge, Denied, Done},
        *,
    },
    logins::Logins,
};
use crate::domain::types::{AccountId, StaffId};

const ACCOUNT: Holder = Holder::Account(AccountId(7));
const HOME: Network = Network::V4(1);
const ELSEWHERE: Network = Network::V6(1);

#[derive(Default)]
struct Rig {
    logins: Logins,
    now: Stamp,
    attempt: u64,
}

fn name(text: &str) -> NameKey {
    UserName::new(text).unwrap().key()
}

fn set_password(user: &str, salt: u8) -> LoginAction {
    let hash = PasswordHash { memory_kib: 8, passes: 1, salt: [salt; 16], output: Digest([0; 32]) };
    LoginAction::SetPassword { user: UserName::new(user).unwrap(), hash }
}

fn add_key(number: u8) -> LoginAction {
    LoginAction::AddKey { kind: KeyKind::Certificate, name: "key".into(), hash: Digest([number; 32]), grant: None }
}

impl Rig {
    fn new() -> Self {
        let mut rig = Self::default();
        rig.act(set_password("bot", 0));
        rig
    }

    /// Applies the action twice, with a snapshot in between. The repeat must change nothing.
    fn act(&mut self, action: LoginAction) -> LoginOutcome {
        let command = LoginCommand { holder: ACCOUNT, asker: Asker::Node, action };
        let outcome = self.logins.apply(self.now, command.clone());
        let snapshot: Vec<u8> = self.logins.chunks().flatten().collect();
        self.logins = Logins::read(&mut &snapshot[..]).unwrap();
        assert_eq!(self.logins.apply(self.now, command), outcome);
        assert!(self.logins.chunks().flatten().eq(snapshot));
        outcome
    }

    fn begin(&mut self, network: Network) -> bool {
        self.attempt += 1;
        matches!(self.act(LoginAction::Begin { name: name("bot"), network, attempt: self.attempt }), Challenge { .. })
    }

    fn finish(&mut self, session: u8) -> bool {
        self.finish_with(session, None)
    }

    fn finish_with(&mut self, session: u8, factor: Option<FactorUse>) -> bool {
        self.act(LoginAction::Finish { attempt: self.attempt, session: Digest([session; 32]), factor, idles: false })
            == Done
    }

    fn enrol(&mut self, kind: FactorKind, seed: u8) -> LoginOutcome {
        let secret = Secret(vec![seed]);
        self.act(LoginAction::Enrol { kind, secret: secret.clone() });
        let (enrolment, recovery_codes) = (Digest::of(&secret.0), vec![Digest([seed; 32])]);
        self.act(LoginAction::AddFactor { enrolment, name: "phone".into(), secret, counter: 0, recovery_codes })
    }

    fn keep_alive(&mut self, session: u8) -> bool {
        self.act(LoginAction::KeepAlive { session: Digest([session; 32]) }) == Done
    }
}

#[test]
fn the_fifth_failure_locks_and_each_further_one_doubles_the_lock() {
    let mut rig = Rig::new();
    assert!((0..5).all(|_| rig.begin(HOME)));
    for minutes in [1, 2, 4, 8, 16, 32].into_iter().chain([60; 70]) {
        rig.now += minutes * 60_000 - 1;
        assert!(!rig.begin(HOME));
        rig.now += 1;
        assert!(rig.begin(HOME));
    }
    assert!(rig.finish(1));
    assert_eq!(rig.logins.view(ACCOUNT).locked_until, 0);
}

#[test]
fn a_locked_out_stranger_does_not_affect_the_owner() {
    let mut rig = Rig::new();
    assert!(rig.begin(HOME) && rig.finish(1));
    assert_eq!((0..9).filter(|_| rig.begin(ELSEWHERE)).count(), 5);
    assert!(rig.keep_alive(1) && rig.begin(HOME) && rig.finish(2));
    assert!(!rig.begin(ELSEWHERE));
}

#[test]
fn an_attempt_ends_with_its_use_or_a_change_of_credentials() {
    let used = LoginAction::Finish { attempt: 1, session: Digest([9; 32]), factor: None, idles: false };
    for change in [used, set_password("bot", 1), LoginAction::Disable, LoginAction::RemoveKey { id: 1 }] {
        let mut rig = Rig::new();
        rig.act(add_key(1));
        assert!(rig.begin(HOME));
        assert_eq!(rig.act(change), Done);
        assert!(!rig.finish(1));
    }
}

#[test]
fn sessions_expire_and_the_stalest_makes_room() {
    let mut rig = Rig::new();
    assert!((1..=16).all(|session| rig.begin(HOME) && rig.finish(session)));
    rig.now = SESSION_MS - 1;
    assert!(rig.keep_alive(1) && rig.begin(HOME) && rig.finish(17));
    assert!(!rig.keep_alive(2) && rig.keep_alive(3));
    rig.now = SESSION_MS;
    rig.act(LoginAction::End { session: Digest([3; 32]) });
    assert_eq!((1..=17).filter(|session| rig.keep_alive(*session)).collect::<Vec<_>>(), [1, 17]);
}

#[test]
fn a_name_has_one_owner_and_stops_working_after_a_rename() {
    let mut rig = Rig::new();
    assert_eq!(rig.act(LoginAction::ClaimName(name("bot"))), Done);
    let claim = LoginCommand {
        holder: Holder::Staff(StaffId(7)),
        asker: Asker::Node,
        action: LoginAction::ClaimName(name(" BOT\n")),
    };
    assert_eq!(rig.logins.apply(0, claim), Denied);
    rig.act(set_password("other", 0));
    assert!(!rig.begin(HOME));
}

#[test]
fn keys_are_limited_and_their_ids_are_not_reused() {
    let mut rig = Rig::new();
    assert_eq!((1..=20).filter(|number| rig.act(add_key(*number)) != Denied).count(), KEYS_MAX);
    rig.act(LoginAction::Disable);
    assert_eq!(rig.act(add_key(1)), LoginOutcome::Key(17));
}

#[test]
fn a_factor_is_required_and_each_use_of_it_counts_once() {
    let mut rig = Rig::new();
    assert!(rig.begin(HOME) && rig.finish(1));
    assert_eq!(rig.enrol(FactorKind::Totp, 1), LoginOutcome::Factor { id: 1, is_first: true });
    assert_eq!(rig.enrol(FactorKind::Passkey, 2), LoginOutcome::Factor { id: 2, is_first: false });
    assert!(!rig.keep_alive(1), "a session that showed only the password ends");
    let used = |id, counter| Some(FactorUse::Factor { id, counter });
    let code = |seed| Some(FactorUse::RecoveryCode(Digest([seed; 32])));
    let cases = [
        (None, false),
        (used(1, 5), true),
        (used(1, 5), false),
        (used(1, 4), false),
        (used(2, 0), true),
        (used(2, 0), true),
        (used(2, 3), true),
        (used(2, 0), false),
        (code(2), false),
        (code(1), true),
        (code(1), false),
    ];
    for ((factor, is_accepted), session) in cases.into_iter().zip(2..) {
        assert!(rig.begin(HOME));
        assert_eq!(rig.finish_with(session, factor), is_accepted, "{factor:?} for session {session}");
    }
}

#[test]
fn a_ticket_resumes_its_attempt_once_and_in_time() {
    let mut rig = Rig::new();
    for (ticket, wait_ms, is_in_time) in [(1, CHALLENGE_MS - 1, true), (2, CHALLENGE_MS, false)] {
        let ticket = Digest([ticket; 32]);
        assert!(rig.begin(HOME));
        rig.act(LoginAction::Pause { attempt: rig.attempt, ticket, challenge: Secret::default() });
        rig.now += wait_ms;
        assert_eq!(rig.act(LoginAction::Resume { ticket, attempt: 100 }) != Denied, is_in_time);
        assert_eq!(rig.act(LoginAction::Resume { ticket, attempt: 101 }), Denied);
    }
}

#[test]
fn a_browsers_session_ends_when_it_is_idle() {
    let (mut rig, session) = (Rig::new(), Digest([1; 32]));
    assert!(rig.begin(HOME));
    rig.act(LoginAction::Finish { attempt: rig.attempt, session, factor: None, idles: true });
    for (wait_ms, outcome) in [(IDLE_MS - 1, Done), (IDLE_MS - 1, Done), (IDLE_MS, Denied)] {
        rig.now += wait_ms;
        assert_eq!(rig.act(LoginAction::Touch { session }), outcome);
    }
}

#[test]
fn after_a_reset_only_its_code_restores_the_login() {
    let (mut rig, code) = (Rig::new(), Digest([8; 32]));
    assert!(rig.begin(HOME) && rig.finish(1));
    rig.logins.reset(0, ACCOUNT, UserName::new("bot").unwrap(), code);
    assert!([Asker::Token, Asker::Session(Digest([1; 32]))].iter().all(|asker| !rig.logins.accepts(0, ACCOUNT, asker)));
    assert!(!rig.begin(HOME));
    let hash = |salt| PasswordHash { memory_kib: 8, passes: 1, salt: [salt; 16], output: Digest([0; 32]) };
    assert_eq!(rig.act(LoginAction::Redeem { code: Digest([9; 32]), hash: hash(1) }), Denied);
    assert_eq!(rig.act(LoginAction::Redeem { code, hash: hash(1) }), Done);
    assert_eq!(rig.act(LoginAction::Redeem { code, hash: hash(2) }), Denied);
    assert!(rig.begin(HOME) && rig.logins.accepts(0, ACCOUNT, &Asker::Token));
}
