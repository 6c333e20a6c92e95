//! What the four-eyes thresholds measure, and what else waits when a member of staff does it.

use stakehold_actors::domain::{
    acts::ActOutcome,
    command::{AdminCommand, Attributed, Command, Decision, Verdict},
    customers::{
        cases::DAY_MS,
        credentials::{Digest, PasswordHash, Secret, UserName},
        factors::FactorKind,
        login::{Asker, Holder, LoginAction, LoginCommand},
        protection::{HOUR_MS, ProtectionChange},
    },
    listing::catalogue::{Catalogue, MarketFlags, MarketUpdate},
    matches::MatchAction,
    ordering::{
        batch::{Batch, BatchOrder},
        instruction::Instruction,
        starting_price::SpTerms,
    },
    past::format,
    payments::{NewPayment, PaymentCommand, PaymentId},
    sportsbook::{BookCommand, FeedOdds, HouseTerms, OddsSource, Offer},
    staff::Policy,
    types::{
        AccountId, Actor, ApprovalId, EventId, Flow, MarketDefinition, MarketId, MarketResult, MarketStatus, Minor,
        OrderRequest, Provider, Refusal, Role, Roles, RunnerId, Side, StaffId, decimals::Currency,
    },
};

use crate::catalogue::{
    products::matches::{call, fixture, score},
    rig::{BACKER, LAYER, Rig, definition, refs},
};

pub const ANN: Actor = Actor::Staff(StaffId(1));
pub const BOB: Actor = Actor::Staff(StaffId(2));
pub const MAKER: Actor = Actor::Staff(StaffId(123_456));
pub const KEY: Actor = Actor::Staff(StaffId(123_456_007));

/// A cell with four eyes on, and this value for both thresholds.
pub fn office(format: u16, threshold: i64) -> Rig {
    let mut rig = Rig::new(format);
    for staff in [1, 2].map(StaffId) {
        let (user, code, secret) = (UserName::new("user").unwrap(), Digest([1; 32]), Secret(vec![1]));
        let add = AdminCommand::AddStaff { staff, user, name: "n".into(), roles: Roles::of(&[Role::Admin]), code };
        rig.by(Actor::Operator, Command::Admin(add.into()));
        let (enrolment, name) = (Digest::of(&secret.0), String::new());
        for action in [
            LoginAction::Redeem { code, hash: PasswordHash { memory_kib: 8, passes: 1, salt: [0; 16], output: code } },
            LoginAction::Enrol { kind: FactorKind::Totp, secret: secret.clone() },
            LoginAction::AddFactor { enrolment, name, secret, counter: 0, recovery_codes: vec![] },
        ] {
            rig.run(Command::Login(LoginCommand { holder: Holder::Staff(staff), asker: Asker::Node, action }.into()));
        }
    }
    let (payment_threshold, market_threshold) = (Minor(threshold), Minor(threshold));
    let policy = Policy { four_eyes: true, payment_threshold, market_threshold, ..Policy::default() };
    assert_eq!(rig.by(Actor::Operator, Command::Admin(AdminCommand::SetPolicy(policy).into())), Verdict::Done);
    rig
}

impl Rig {
    pub fn by(&mut self, actor: Actor, command: Command) -> Verdict {
        self.run(Command::By(Attributed { actor, reason: String::new(), command }.into()))
    }

    /// The approval that the command waits for. Without one, it must have run.
    pub fn waits(&mut self, actor: Actor, command: Command) -> Option<ApprovalId> {
        match self.by(actor, command) {
            Verdict::ApprovalRequired(id) => Some(id),
            Verdict::Done | Verdict::Wallet(_) => None,
            other => panic!("{other:?}"),
        }
    }

    pub fn decide(&mut self, actor: Actor, approval: ApprovalId, approves: bool) -> Result<ActOutcome, Refusal> {
        let decision = Decision { approval, actor, roles: Roles::ALL, approves, reason: String::new() };
        match self.run(Command::Decide(decision.into())) {
            Verdict::Decided(approval) => Ok(approval.outcome),
            Verdict::Refused(refusal) => Err(refusal),
            other => panic!("{other:?}"),
        }
    }

    fn void_waits(&mut self, actor: Actor, market: MarketId) -> bool {
        self.waits(actor, Command::Settle { market, result: MarketResult::Void, reference: self.reference() }).is_some()
    }

    /// A market with this much at stake, at evens.
    pub fn traded_market(&mut self, at_stake: i64) -> MarketId {
        let market = self.market();
        self.trade(market, 1, 200, at_stake / 2);
        market
    }
}

fn at_long_odds(rig: &mut Rig) -> MarketId {
    let market = rig.market();
    rig.trade(market, 1, 10_000, 500);
    market
}

fn at_the_starting_price(rig: &mut Rig) -> MarketId {
    let flags = MarketFlags { starting_price: true, ..MarketFlags::default() };
    let market = rig.market_with(definition(), Catalogue { flags, ..Catalogue::default() });
    for (account, side, liability) in [(BACKER, Side::Back, 10_000), (LAYER, Side::Lay, 40_000)] {
        let terms = SpTerms { limit: None, liability: Minor(liability) };
        let orders = vec![BatchOrder::at_starting_price(RunnerId(1), side, terms, refs("", ""))];
        let batch = Batch { account, market, reference: rig.reference(), nonce: 1, market_version: None, orders };
        rig.submit(Instruction::Batch(batch.into())).unwrap();
    }
    rig.ok(Command::Reconcile { market });
    rig.drain();
    market
}

/// The house lays both backs.
fn across_runners(rig: &mut Rig) -> MarketId {
    let flags = MarketFlags { cross_matching: true, ..MarketFlags::default() };
    let two = MarketDefinition { runners: definition().runners[..2].into(), ..definition() };
    let market = rig.market_with(two, Catalogue { flags, ..Catalogue::default() });
    rig.bet(market, 1, Side::Back, 500, 5_000);
    let other = rig.order(market, 2, Side::Back, 125, 20_000);
    rig.submit(Instruction::Place(OrderRequest { account: LAYER, ..other })).unwrap();
    market
}

#[test]
fn the_market_threshold_measures_stakes_and_liabilities() {
    for (kind, fill) in [at_long_odds, at_the_starting_price, across_runners].into_iter().enumerate() {
        for (format, threshold, waits) in
            [(format::NEWEST, 49_999, true), (format::NEWEST, 50_000, false), (format::ADMIN, 49_999, false)]
        {
            let mut rig = office(format, threshold);
            let market = fill(&mut rig);
            assert_eq!(rig.void_waits(Actor::Operator, market), waits, "{kind}: {threshold} in format {format}");
        }
    }
}

#[test]
fn a_traders_markets_add_up_for_a_day_and_each_counts_once() {
    let mut rig = office(format::NEWEST, 10_000);
    let [first, second, third, fourth, fifth, sixth] =
        [6_000, 4_000, 400, 400, 400, 400].map(|sum| rig.traded_market(sum));
    let removal =
        Command::RemoveRunner { market: first, runner: RunnerId(3), factor: 90_000, reference: rig.reference() };
    assert_eq!(rig.waits(ANN, removal), None);
    assert_eq!([first, second, third].map(|market| rig.void_waits(ANN, market)), [false, false, true]);
    assert_eq!([rig.void_waits(BOB, fourth), rig.void_waits(Actor::Operator, fifth)], [false, false]);
    rig.now += DAY_MS + HOUR_MS;
    assert!(!rig.void_waits(ANN, sixth));
}

#[test]
fn one_persons_deposits_add_up_over_accounts() {
    for (format, waits) in [(format::NEWEST, true), (format::ADMIN, false)] {
        let mut rig = office(format, 1_000);
        let mut deposit = |actor, account, amount| {
            rig.waits(actor, Command::Deposit { account, amount: Minor(amount), reference: rig.reference() }).is_some()
        };
        let outcomes =
            [deposit(ANN, BACKER, 600), deposit(ANN, LAYER, 400), deposit(ANN, LAYER, 1), deposit(BOB, LAYER, 1)];
        assert_eq!(outcomes, [false, false, waits, false]);
    }
}

#[test]
fn nobody_approves_a_withdrawal_that_they_requested() {
    // The larger ones are proposals first.
    for (requester, amount) in [(ANN, 1_000), (KEY, 1_000), (ANN, 1_001), (Actor::Operator, 1_001)] {
        let mut rig = office(format::NEWEST, 1_000);
        let id = PaymentId { account: BACKER, random: 1 };
        let call = NewPayment {
            id,
            flow: Flow::Withdrawal,
            amount: Minor(amount),
            reference: rig.reference(),
            provider: Provider::Generic,
            currency: Currency::new("GBP").unwrap(),
            approve_above: Minor(500),
        };
        if let Some(approval) = rig.waits(requester, Command::Payment(PaymentCommand::Begin(call).into())) {
            assert_eq!(rig.decide(BOB, approval, true), Ok(ActOutcome::Done));
        }
        let payment = rig.cell().payments().payment_by_id(id).unwrap().number;
        let approve = || Command::Payment(PaymentCommand::Review { account: BACKER, payment, approves: true }.into());
        let person = if requester == KEY { MAKER } else { requester };
        assert_eq!(rig.by(person, approve()), Verdict::Refused(Refusal::OwnProposal));
        assert_eq!(rig.by(KEY, approve()), Verdict::Forbidden);
        assert_eq!(rig.cell().payment_steps(rig.now).count(), 0);
        assert_eq!(rig.by(BOB, approve()), Verdict::Done);
        assert_eq!(rig.cell().payment_steps(rig.now).count(), 1);
    }
}

#[test]
fn an_exclusion_by_staff_waits_and_the_customers_own_does_not() {
    for change in [ProtectionChange::Exclude { months: 6 }, ProtectionChange::TimeOut { hours: 24 }] {
        let mut rig = office(format::NEWEST, 1_000);
        let bar = |account: AccountId| Command::Protect { account, change };
        let [approval, _] = [BACKER, LAYER].map(|account| rig.waits(ANN, bar(account)).unwrap());
        assert_eq!(rig.decide(ANN, approval, true), Err(Refusal::OwnProposal));
        assert_eq!(rig.cell().barred_accounts(rig.now), 0);
        assert_eq!(rig.decide(BOB, approval, true), Ok(ActOutcome::Done));
        assert_eq!(rig.waits(Actor::Account(LAYER), bar(LAYER)), None);
        assert_eq!(rig.cell().barred_accounts(rig.now), 2);
    }
}

#[test]
fn staff_give_away_neither_commission_nor_the_bankroll_alone() {
    let mut rig = office(format::NEWEST, 10_000);
    let discount =
        |rig: &Rig, discount_bp| Command::SetDiscount { account: BACKER, discount_bp, reference: rig.reference() };
    assert_eq!(rig.waits(Actor::Operator, discount(&rig, 2_000)), None);
    assert_eq!(rig.waits(ANN, discount(&rig, 1_000)), None);
    let raise = discount(&rig, 1_001);
    let approval = rig.waits(ANN, raise.clone()).unwrap();
    assert_eq!(rig.decide(BOB, approval, false), Ok(ActOutcome::Rejected));
    assert_eq!(rig.by(ANN, raise), Verdict::Refused(Refusal::ApprovalRejected));

    let (market, terms) = (rig.market(), HouseTerms::default());
    let offer = |limit| {
        let (singles_limit, multiples_limit) = (Minor(limit), Minor(4_000));
        let offer = Offer { source: OddsSource::Feed, singles_limit, multiples_limit, related: vec![], each_way: None };
        BookCommand::SetOffer { market, offer: Some(offer) }
    };
    let epoch = rig.state(market).view.epoch;
    let feed = FeedOdds { epoch, sequence: 1, prices: vec![(RunnerId(1), 100_000)], valid_until: DAY_MS };
    let odds = BookCommand::SetOdds { market, odds: feed.clone() };
    for (actor, command, waits) in [
        (ANN, BookCommand::SetTerms(HouseTerms { bankroll: Minor(1), ..terms }), true),
        (ANN, BookCommand::SetTerms(HouseTerms { max_return: terms.max_return + Minor(1), ..terms }), true),
        (ANN, BookCommand::SetTerms(HouseTerms { max_return: Minor(500), ..terms }), false),
        (ANN, offer(6_000), false),
        (ANN, odds.clone(), false),
        (ANN, offer(6_001), true),
        (Actor::Operator, offer(6_001), false),
        (ANN, odds, true),
        (KEY, BookCommand::SetOdds { market, odds: FeedOdds { sequence: 2, ..feed } }, false),
        (KEY, offer(6_002), true),
        (ANN, BookCommand::SetOffer { market, offer: None }, false),
    ] {
        assert_eq!(rig.waits(actor, Command::Sportsbook(command.clone().into())).is_some(), waits, "{command:?}");
    }
    assert_eq!(rig.state(market).view.summary.status, MarketStatus::Open);
}

#[test]
fn staff_do_not_rename_the_runners_of_a_large_market_alone() {
    let mut rig = office(format::NEWEST, 10_000);
    let [small, large] = [400, 10_002].map(|sum| rig.traded_market(sum));
    for (actor, market, name, waits) in [
        (ANN, small, "Runner 2", false),
        (ANN, large, "Runner 1", false),
        (ANN, large, "Runner 2", true),
        (Actor::Operator, large, "Runner 2", false),
    ] {
        let update =
            MarketUpdate { runner_names: [(RunnerId(1), name.into())].into(), ..MarketUpdate::default() }.into();
        assert_eq!(
            rig.waits(actor, Command::UpdateMarket { market, update, reference: rig.reference() }).is_some(),
            waits
        );
    }
}

#[test]
fn a_score_waits_for_all_its_markets_together_and_so_does_any_correction() {
    let mut rig = office(format::NEWEST, 1_000);
    rig.ok(fixture(Some(rig.now + 60_000), "Ash"));
    rig.ok(call(MatchAction::Open));
    rig.ok(call(MatchAction::TurnInPlay { bet_delay_s: None }));
    let markets = |rig: &Rig| rig.cell().match_view(rig.now, EventId(1)).unwrap().markets;
    for at in [0, 5, 6] {
        rig.trade(markets(&rig)[at].market, 1, 200, 300);
    }
    assert_eq!(rig.waits(ANN, score(&rig, ["1-0", "", ""])), None);

    // Half-time/full-time counts too. Only the market that the proposal decides stays shut.
    let half_time = score(&rig, ["", "1-0", ""]);
    let approval = rig.waits(ANN, half_time.clone()).unwrap();
    rig.ok(call(MatchAction::Open));
    let shut: Vec<_> = markets(&rig).into_iter().filter_map(|market| Some((market.name, market.shut?))).collect();
    assert_eq!(shut, [("Half-time".into(), Refusal::ApprovalPending)]);
    assert_eq!(rig.decide(BOB, approval, false), Ok(ActOutcome::Rejected));
    assert_eq!(rig.by(ANN, half_time), Verdict::Refused(Refusal::ApprovalRejected));

    for (scores, net) in [(["", "1-0", "2-0"], 900), (["", "0-1", "0-1"], -900)] {
        let older = rig.waits(KEY, score(&rig, ["", "0-0", "5-5"])).unwrap();
        let approval = rig.waits(ANN, score(&rig, scores)).unwrap();
        assert_eq!(rig.waits(KEY, score(&rig, scores)), Some(approval));
        assert_eq!(rig.decide(BOB, approval, true), Ok(ActOutcome::Done));
        assert_eq!(rig.decide(BOB, older, true), Err(Refusal::ApprovalDecided));
        rig.drain();
        assert_eq!(rig.cleared(BACKER).iter().map(|market| market.amounts.net.0).sum::<i64>(), net);
    }
}

#[test]
fn a_payment_of_an_impossible_amount_claims_nothing() {
    let rig = office(format::NEWEST, 1_000);
    for (amount, is_claimed) in [(1, true), (0, false), (-5_000, false), (i64::MAX, false)] {
        let deposit = Command::Deposit { account: BACKER, amount: Minor(amount), reference: rig.reference() };
        assert_eq!(rig.cell().claim_of(rig.now, ANN, &deposit).is_some(), is_claimed, "{amount}");
    }
}
