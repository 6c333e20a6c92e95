use std::{
    net::IpAddr,
    sync::{Arc, atomic::Ordering::Relaxed},
};

use stakehold_actors::{
    api::{Request, payments::PaymentRequest},
    domain::{
        command::AdminCommand,
        customers::{
            credentials::{Digest, Secret},
            factors::FactorKind,
            login::SESSION_MS,
        },
        payments::PaymentNumber,
        staff::Policy,
        types::{ApprovalId, Minor, Reference, Roles},
    },
};
use tokio_util::sync::CancellationToken;

use super::*;
use crate::frontend::{
    service::{CallError, RequestContext, limits::Limits},
    testing::{ADA, Counting, ManualClock, OPERATOR_TOKEN, START_MS, Tap},
};

const ATTEMPT: Attempt<'_> = Attempt {
    user: "bot",
    password: "long enough",
    code: Code::Appended,
    certificate: None,
    idles: false,
    address: IpAddr::V4(std::net::Ipv4Addr::LOCALHOST),
};

/// Two nodes of one cluster, and a session that both have seen.
struct Rig {
    tap: Arc<Tap>,
    clock: Arc<ManualClock>,
    nodes: [Arc<Api>; 2],
    session: String,
}

impl Rig {
    async fn new() -> Self {
        let (tap, clock, entropy) =
            (Tap::start().await, Arc::new(ManualClock::default()), Arc::new(Counting::default()));
        clock.set_to_ms.store(START_MS, Relaxed);
        let node =
            |()| Api::new(tap.clone(), clock.clone(), entropy.clone(), Limits::default(), CancellationToken::new());
        let nodes = [(); 2].map(node);
        let mut operator = RequestContext::authenticate(&nodes[0], OPERATOR_TOKEN, ATTEMPT.address, 0).await.unwrap();
        operator.set_password(Holder::Account(ADA), ATTEMPT.user, ATTEMPT.password).await.unwrap();
        drop(operator);
        let Ok(Step::Session { token, .. }) = nodes[0].log_in(ATTEMPT).await else { panic!("no session") };
        let rig = Self { session: token, tap, clock, nodes };
        assert!(rig.enter(0).await.is_ok() && rig.enter(1).await.is_ok());
        rig
    }

    async fn enter(&self, node: usize) -> Result<RequestContext<'_>, LoginError> {
        RequestContext::from_session(&self.nodes[node], None, &self.session, 0).await
    }
}

#[tokio::test]
async fn a_logout_reaches_another_node_within_a_lease() {
    let rig = Rig::new().await;
    rig.nodes[0].log_out(&rig.session).await.unwrap();
    assert_eq!(rig.enter(0).await.err(), Some(LoginError::InvalidSession));
    rig.clock.passed_ms.store(5_000, Relaxed);
    assert_eq!(rig.enter(1).await.err(), Some(LoginError::InvalidSession));
}

#[tokio::test]
async fn use_does_not_extend_a_session() {
    let rig = Rig::new().await;
    rig.clock.passed_ms.store(SESSION_MS - 1, Relaxed);
    let caller = rig.enter(0).await.unwrap().caller();
    rig.clock.passed_ms.store(SESSION_MS, Relaxed);
    assert!(!caller.is_valid(&rig.nodes[0]));
    assert_eq!(rig.enter(0).await.err(), Some(LoginError::InvalidSession));
}

#[tokio::test]
async fn after_its_lease_a_session_can_cancel_but_not_write_while_its_cell_is_down() {
    let rig = Rig::new().await;
    let write = || Request::Heartbeat { account: ADA, timeout_ms: 0 };
    rig.tap.are_logins_down.store(true, Relaxed);
    rig.enter(1).await.unwrap().call(write()).await.unwrap();
    rig.clock.passed_ms.store(5_000, Relaxed);
    let mut context = rig.enter(1).await.unwrap();
    context.call(Request::CancelAll { account: ADA, market: None }).await.unwrap();
    assert!(matches!(context.call(write()).await, Err(CallError::Api(ApiError::Unavailable))));
}

#[tokio::test]
async fn an_address_pays_only_for_failures() {
    let rig = Rig::new().await;
    let from =
        |address: &str, user| rig.nodes[0].log_in(Attempt { address: address.parse().unwrap(), user, ..ATTEMPT });
    from("2001:db8::1", "bot").await.unwrap();
    let failures = futures::future::join_all((0..30).map(|_| from("2001:db8::1", ""))).await;
    assert!(failures.iter().all(|outcome| *outcome == Err(LoginError::Denied)));
    assert_eq!(from("2001:db8::2", "bot").await, Err(LoginError::TooManyAttempts));
    from("2001:db8:1::1", "bot").await.unwrap();
    rig.clock.passed_ms.store(6_000, Relaxed);
    from("2001:db8::2", "bot").await.unwrap();
}

#[tokio::test]
async fn simultaneous_logins_do_not_lock_their_account() {
    let rig = Rig::new().await;
    let outcomes = futures::future::join_all((0..8).map(|_| rig.nodes[0].log_in(ATTEMPT))).await;
    assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
}

#[tokio::test]
async fn a_session_withdraws_and_makes_keys_only_soon_after_its_login() {
    let rig = Rig::new().await;
    let withdraw = || Request::Withdraw { account: ADA, amount: Minor(1), reference: Reference::new("w").unwrap() };
    let needs_login = |outcome| matches!(outcome, Some(CallError::Api(ApiError::FreshLoginRequired)));
    for (age_ms, is_stale) in [(5 * 60_000 - 1, false), (5 * 60_000, true)] {
        rig.clock.passed_ms.store(age_ms, Relaxed);
        let mut context = rig.enter(0).await.unwrap();
        assert_eq!(needs_login(context.call(withdraw()).await.err()), is_stale);
        assert_eq!(needs_login(context.add_app_key(ADA, "bot", None).await.err()), is_stale);
        context.call(Request::Heartbeat { account: ADA, timeout_ms: 0 }).await.unwrap();
    }
}

#[tokio::test]
async fn a_session_that_is_revoked_within_its_lease_cannot_add_a_key() {
    let rig = Rig::new().await;
    let mut thief = rig.enter(1).await.unwrap();
    rig.nodes[0].log_out(&rig.session).await.unwrap();
    assert!(matches!(thief.add_app_key(ADA, "mine", None).await, Err(CallError::Api(ApiError::Forbidden))));
}

#[tokio::test]
async fn under_four_eyes_approving_needs_a_fresh_login() {
    let rig = Rig::new().await;
    let (api, address) = (&rig.nodes[0], ATTEMPT.address);
    let mut operator = RequestContext::authenticate(api, OPERATOR_TOKEN, address, 0).await.unwrap();
    let mut session = String::new();
    for user in ["ann", "bob"] {
        let issued = operator.add_staff(user, None, Roles::ALL).await.unwrap();
        api.redeem_code(&issued.code, Some(ATTEMPT.password), address).await.unwrap();
        let Ok(Step::Session { token, .. }) = api.log_in(Attempt { user, code: Code::Later, ..ATTEMPT }).await else {
            panic!("no session")
        };
        let context = RequestContext::authenticate(api, &token, address, 0).await.unwrap();
        let (secret, asker) = (Secret(vec![1]), Asker::Session(context.session().unwrap()));
        let (enrolment, name) = (Digest::of(&secret.0), String::new());
        for action in [
            LoginAction::Enrol { kind: FactorKind::Totp, secret: secret.clone() },
            LoginAction::AddFactor { enrolment, name, secret, counter: 0, recovery_codes: vec![] },
        ] {
            context.commit(issued.holder, asker.clone(), action).await.unwrap();
        }
        session = token;
    }
    let needs_login = |outcome| matches!(outcome, Some(CallError::Api(ApiError::FreshLoginRequired)));
    // For approving and rejecting a withdrawal, and then a proposal.
    let refusals = async |age_ms| {
        rig.clock.passed_ms.store(age_ms, Relaxed);
        let mut context = RequestContext::authenticate(api, &session, address, 0).await.unwrap();
        let review =
            |approves| Request::Payment(PaymentRequest::Review { account: ADA, payment: PaymentNumber(1), approves });
        [
            context.call(review(true)).await.err(),
            context.call(review(false)).await.err(),
            context.decide(ApprovalId(1024), true).await.err(),
            context.decide(ApprovalId(1024), false).await.err(),
        ]
        .map(needs_login)
    };
    assert_eq!(refusals(5 * 60_000).await, [false, false, true, false]);
    operator.administer(AdminCommand::SetPolicy(Policy { four_eyes: true, ..Policy::default() })).await.unwrap();
    assert_eq!(refusals(5 * 60_000).await, [true, false, true, false]);
    assert_eq!(refusals(5 * 60_000 - 1).await, [false; 4]);
}
