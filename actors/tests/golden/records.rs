//! What a cell stores for good: its journal's records and archived order details.

use stakehold_actors::domain::{
    acts::{Act, ActKey, ActOutcome, Deed},
    archive::filed_orders::Sheet,
    customers::{login::LoginKind, protection::ProtectionEvent},
    ledger::{Account, Checkpoint, Posting},
    ordering::order_details::LapseReason,
    payments::PaymentKind,
    reads::{
        bet_result::UnsettledBet,
        fills::{Fill, FillKind},
    },
    records::Record,
    types::{Actor, ApprovalId, Minor, Side, StaffId},
};

use crate::golden::{
    ACCOUNT, MARKET, ORDER, RUNNER,
    enums::view,
    lines::{check, variants},
    samples,
};

fn fill() -> Fill {
    Fill {
        account: ACCOUNT,
        market: MARKET,
        runner: RUNNER,
        position: 2,
        order: ORDER,
        side: Side::Lay,
        price: 350,
        size: Minor(900),
        taker: true,
        kind: FillKind::Cross,
    }
}

#[test]
fn record_encoding_is_stable() {
    let checkpoint = Checkpoint { postings: 600, hash: [7; 32] };
    let posting = Posting { debit: Account::External, credit: Account::Wallet(ACCOUNT), amount: Minor(900) };
    check("records.txt", include_str!("records.txt"), |lines| {
        variants!(lines, Record {
            "open": Record::Open { .. } => Record::Open { checkpoint, transit: -5 },
            "balances": Record::Balances(_) => Record::Balances(vec![(Account::External, -900)]),
            "post": Record::Post(_) => Record::Post(vec![posting].into()),
            "order": Record::Order { .. } => Record::Order {
                account: ACCOUNT,
                order: view(),
                refs: samples::refs(),
                lapse_reason: Some(LapseReason::RunnerRemoved),
                sp: Some(samples::SP),
            },
            "fill": Record::Fill(_) => Record::Fill(fill()),
            "void": Record::Void { .. } => Record::Void { fill: fill(), correction: 9 },
            "market": Record::Market(_) => Record::Market(samples::state()),
            "account": Record::Account { .. } =>
                Record::Account { account: ACCOUNT, cap: Some(Minor(9_000)), discount_bp: 2_500 },
            "cut": Record::Cut { .. } => Record::Cut { audit: 300, checkpoint },
            "event": Record::Event(_) => Record::Event(samples::event()),
            "act": Record::Act(_) => Record::Act(Box::new(Act {
                key: ActKey { at: 1_700_000_000_000, cell: stakehold_raft::CellId(37), number: 9 },
                actor: Actor::Operator,
                reason: "why".into(),
                deed: Deed {
                    action: "deposit".into(),
                    account: Some(ACCOUNT),
                    market: None,
                    staff: None,
                    amount: Some(Minor(900)),
                    reference: Some(crate::golden::reference("deposit-1")),
                    detail: String::new(),
                },
                outcome: ActOutcome::Done,
                approval: Some(ApprovalId(1_061)),
                decider: Some((Actor::Staff(StaffId(300)), "seen".into())),
            })),
            "login": Record::Login { .. } =>
                Record::Login { account: ACCOUNT, kind: LoginKind::Credentials, new_network: true },
            "limit": Record::Limit { .. } => Record::Limit {
                account: ACCOUNT,
                event: ProtectionEvent::IncreaseRequested { key: samples::LIMIT, amount: Some(Minor(900)) },
            },
            "case": Record::Case(_) => Record::Case(samples::case()),
            "payment": Record::Payment { .. } => Record::Payment {
                account: ACCOUNT,
                kind: PaymentKind::Withdrawal,
                amount: Minor(900),
                reference: crate::golden::reference("withdraw-1"),
            },
            "cash out": Record::CashOut(_) => Record::CashOut(samples::cash_out_record()),
            "ticket": Record::Ticket(_) => Record::Ticket(Box::new(crate::golden::sportsbook::ticket())),
        });
        lines.value("details", &Sheet::Details(vec![UnsettledBet { detail: samples::detail(), rounded_off: 7 }]));
    });
}
