//! Messages between cells. They persist in outboxes and snapshots, so the receiver may run a newer release than the
//! sender did.

use stakehold_actors::domain::{
    command::{Message, Oversight},
    customers::restrictions::Standing,
    ordering::instruction::Funded,
    sportsbook::BookMessage,
    staff::{Policy, Safeguards},
    types::{AccountId, Minor, Refusal},
    wallet::transfers::{CollectKind, CollectLine, CreditKind, CreditLine},
};

use crate::golden::{
    ACCOUNT, MARKET, admission,
    lines::{check, variants},
    place, replace,
    sportsbook::TERMS,
};

#[test]
fn message_encoding_is_stable() {
    let credit = |kind, amount| CreditLine { account: ACCOUNT, amount: Minor(amount), kind, left_market: Minor(90) };
    let collect = |kind| CollectLine { account: ACCOUNT, amount: Minor(250), kind };
    let unpaid = || Funded {
        instruction: replace(),
        admission: admission(),
        attempt: 3,
        amount: Minor(0),
        refusal: Some(Refusal::InsufficientFunds),
        discount_bp: 0,
    };
    check("messages.txt", include_str!("messages.txt"), |lines| {
        variants!(lines, Message {
            "funded": Message::Funded(_) => Message::Funded(Funded {
                instruction: place(),
                admission: admission(),
                attempt: 1,
                amount: Minor(5_000),
                refusal: None,
                discount_bp: 2_500,
            }),
            "not funded": Message::Funded(_) => Message::Funded(unpaid()),
            "credits": Message::Credits { .. } => Message::Credits {
                market: MARKET,
                lines: vec![
                    credit(CreditKind::Release, 100),
                    credit(CreditKind::Return, 200),
                    credit(CreditKind::Settlement, 300),
                    credit(CreditKind::Correction, -400),
                ],
            },
            "collect": Message::Collect { .. } => Message::Collect {
                market: MARKET,
                lines: vec![collect(CollectKind::NonRunner), collect(CollectKind::Correction)],
            },
            "cancel all": Message::CancelAll { .. } => Message::CancelAll { account: ACCOUNT, market: MARKET },
            "left": Message::Left { .. } => Message::Left { market: MARKET, accounts: vec![ACCOUNT, AccountId(78)] },
            "marker": Message::Marker { .. } => Message::Marker { audit: 300 },
            "cancel taken in": Message::CancelTakenIn { .. } => Message::CancelTakenIn { account: ACCOUNT },
            "unpaid": Message::Unpaid { .. } => Message::Unpaid { funded: unpaid(), means: Minor(1_000) },
            "policy": Message::Policy(_) =>
                Message::Policy(Policy { four_eyes: true, payment_threshold: Minor(1), market_threshold: Minor(2), rest_s: 120 }),
            "standing": Message::Standing { .. } => Message::Standing { account: ACCOUNT, standing: Standing::Closed },
            "barred": Message::Barred { .. } => Message::Barred { account: ACCOUNT, until: 1_700_000_000_000 },
            "sportsbook": Message::Sportsbook(_) => Message::Sportsbook(Box::new(BookMessage::Terms(TERMS))),
            "forget": Message::Forget { .. } => Message::Forget {
                key: stakehold_actors::domain::customers::credentials::UserName::new("ada").unwrap().key(),
                account: ACCOUNT,
            },
            "unverified": Message::Unverified { .. } => Message::Unverified { account: ACCOUNT, is_stopped: true },
            "correction": Message::Correction(_) => Message::Correction(Box::new(
                stakehold_actors::domain::corrections::CorrectionMessage::Paid { market: MARKET, lines: vec![(ACCOUNT, Minor(5))] },
            )),
            "funded all": Message::FundedAll { .. } => Message::FundedAll { funds: crate::golden::fundings(), discount_bp: 2_500 },
            "rules": Message::Oversight(_) => Oversight::Rules(Policy::default(), Safeguards::NEW).into(),
        });
    });
}
