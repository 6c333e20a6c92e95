use super::{
    LoginOutcome::{Challenge, Denied, Done},
    *,
};

const ACCOUNT: AccountId = AccountId(7);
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
    LoginAction::AddKey { kind: KeyKind::Certificate, name: "key".into(), hash: Digest([number; 32]) }
}

impl Rig {
    fn new() -> Self {
        let mut rig = Self::default();
        rig.act(set_password("bot", 0));
        rig
    }

    /// Applies the action twice, with a snapshot in between. The repeat must change nothing.
    fn act(&mut self, action: LoginAction) -> LoginOutcome {
        let command = LoginCommand { account: ACCOUNT, action };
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
        self.act(LoginAction::Finish { attempt: self.attempt, session: Digest([session; 32]) }) == Done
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
    let used = LoginAction::Finish { attempt: 1, session: Digest([9; 32]) };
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
    let claim = LoginCommand { account: AccountId(8), action: LoginAction::ClaimName(name(" BOT\n")) };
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
