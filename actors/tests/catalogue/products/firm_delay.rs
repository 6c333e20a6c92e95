//! A bet cannot be undone in a firm delay, and a market that has missed its start opens only in play.

use stakehold_actors::{
    api::WhichOrder,
    domain::{
        customers::protection::ProtectionChange,
        listing::catalogue::MarketUpdate,
        ordering::{cash_out::WHOLE_BP, delay::DelayRules, instruction::Replacement},
    },
};

use super::*;

const OWNER: AccountId = AccountId(1);
const DELAY_MS: u64 = 3_000;

impl Table {
    /// In play, with a persisting lay of 50.00 at 2.00 from account 2.
    fn firm(before: impl FnOnce(&mut Self)) -> Self {
        let mut table = Self::of(definition(3), options(Some(NonRunners::Covered), false));
        let market = table.id;
        before(&mut table);
        table.bet(2, persisting(limit(1, Lay, 200, 5_000)));
        table.rig.ok(Command::SetDelayRules { market, rules: DelayRules { firm: true, fill_or_kill: true } });
        table.rig.ok(Command::TurnInPlay { market, bet_delay_s: 3 });
        table.rig.drain();
        table.rig.ok(Command::Open { market });
        table
    }

    fn send(&mut self, instruction: Instruction) -> Instruction {
        let Needed::Funds(amount) = self.rig.cell().needed(&instruction) else { panic!("it is not new") };
        self.fund(&instruction, 1, amount);
        instruction
    }

    fn send_order(&mut self, order: BatchOrder) -> Instruction {
        self.send(Instruction::Batch(self.batch(1, &[order]).into()))
    }

    fn wait(&mut self, ms: u64) {
        self.rig.now += ms - 1;
        self.rig.tick();
    }

    /// The matched and the unmatched size.
    fn sizes(&self, instruction: &Instruction) -> Result<(i64, i64), Refusal> {
        let Needed::Verdict(verdict) = self.rig.cell().needed(instruction) else { panic!("it has no verdict") };
        verdict.map(|first| self.view(first.order)).map(|order| (order.matched.0, order.remaining.0))
    }

    fn withdraw_all(&mut self) {
        let amount = Minor(FUNDS + self.gain(1));
        self.rig.run(Command::Withdraw { account: OWNER, amount, reference: self.rig.reference() });
    }
}

fn persisting(mut order: BatchOrder) -> BatchOrder {
    order.order.persistence = Persistence::Persist;
    order
}

#[test]
fn an_order_pays_first_and_a_cancel_takes_only_what_rests_afterwards() {
    type Escape = fn(&mut Table, &Instruction);
    let escapes: [(Escape, i64); 5] = [
        (
            |table, order| {
                let which = WhichOrder::Reference(order.reference().0.clone(), 0);
                table.rig.run(Command::Cancel {
                    account: OWNER,
                    market: table.id,
                    which,
                    reduction: None,
                    in_funding: true,
                });
            },
            0,
        ),
        (|table, _| _ = table.rig.run(Command::CancelAll { account: OWNER, market: table.id }), 0),
        (|table, _| _ = table.rig.run(Command::CancelEverywhere { account: OWNER }), 0),
        (
            |table, _| {
                table.rig.ok(Command::Protect { account: OWNER, change: ProtectionChange::TimeOut { hours: 24 } })
            },
            0,
        ),
        (|table, _| table.withdraw_all(), 3_000),
    ];
    for (escape, rests) in escapes {
        let mut table = Table::firm(|_| ());
        let order = table.send_order(limit(1, Back, 200, 8_000));
        assert_eq!(table.gain(1), -8_000);
        table.wait(DELAY_MS - 300);
        escape(&mut table, &order);
        table.wait(299);
        assert_eq!(table.rig.cell().needed(&order), Needed::Delayed(table.rig.now + 1));
        table.wait(1);
        assert_eq!((table.sizes(&order), table.margin(1)), (Ok((5_000, rests)), 5_000 + rests));
    }
}

#[test]
fn a_suspension_or_an_outage_refuses_a_waiting_order_and_returns_its_money() {
    for (suspends, wait_ms, refusal) in [(true, 1, Refusal::MarketChanged), (false, DELAY_MS + 2_001, Refusal::Expired)]
    {
        let mut table = Table::firm(|_| ());
        let order = table.send_order(limit(1, Back, 200, 1_000));
        if suspends {
            table.rig.ok(Command::Suspend { market: table.id });
        }
        table.wait(wait_ms);
        assert_eq!((table.sizes(&order), table.gain(1)), (Err(refusal), 0));
    }
}

#[test]
fn a_replace_is_as_firm_as_an_order() {
    let mut order = OrderId(0);
    let mut table = Table::firm(|table| order = table.bet(1, persisting(limit(1, Back, 900, 1_000))));
    let (market, reference) = (table.id, table.rig.reference());
    let replace =
        table.send(Instruction::Replace(Replacement { account: OWNER, market, order, price: 200, reference }));
    assert_eq!(table.amend(1, order, Amendment::Cancel { reduction: None }), Err(Refusal::OrderDone));
    table.withdraw_all();
    table.wait(DELAY_MS);
    assert_eq!((table.sizes(&replace), table.margin(1)), (Ok((1_000, 0)), 1_000));
}

#[test]
fn the_book_kills_only_single_orders_of_a_batch_that_has_waited() {
    for (trigger, spoiled) in [
        (limit(2, Lay, 101, 100), post_only(limit(2, Back, 101, 100))),
        (limit(2, Back, 101, 1_000), limit(2, Lay, 200, 99)),
    ] {
        let mut table = Table::firm(|_| ());
        table.send(Instruction::Batch(table.batch(3, &[trigger]).into()));
        table.wait(500);
        let batch = table.send(Instruction::Batch(table.batch(1, &[spoiled, limit(1, Back, 200, 1_000)]).into()));
        table.wait(DELAY_MS - 500);
        table.wait(500);
        assert_eq!((table.sizes(&batch), table.margin(1)), (Ok((0, 0)), 1_000));
    }
}

#[test]
fn no_order_of_its_account_can_spoil_a_cash_out() {
    let mut table = Table::firm(|table| table.hold(1, Lay, 150, 1_000));
    table.send_order(post_only(limit(2, Back, 900, 100)));
    assert_eq!(table.decide(&Instruction::CashOut(table.call(WHOLE_BP).into())), Err(Refusal::CashOutPending));
    table.wait(DELAY_MS);
    let cash_out = table.send(Instruction::CashOut(table.call(WHOLE_BP).into()));
    assert_eq!(table.place(1, &[limit(1, Back, 200, 5_000)]), Err((Refusal::CashOutPending, None)));
    table.withdraw_all();
    table.wait(DELAY_MS);
    assert_eq!(table.sizes(&cash_out), Ok((750, 0)));
}

#[test]
fn fill_or_kill_can_be_turned_off_in_play_but_firmness_cannot() {
    let mut table = Table::firm(|_| ());
    let rules = |firm| Command::SetDelayRules { market: table.id, rules: DelayRules { firm, fill_or_kill: false } };
    let [loose, firm] = [false, true].map(rules);
    assert_eq!(table.rig.run(loose), Verdict::Refused(Refusal::WrongState));
    table.rig.ok(firm);
    let refused = table.place(1, &[fill_or_kill(limit(1, Back, 200, 1_000))]);
    assert_eq!(refused, Err((Refusal::FillOrKillNotAllowed, None)));
    assert_eq!(table.decide(&Instruction::CashOut(table.call(WHOLE_BP).into())), Err(Refusal::FillOrKillNotAllowed));
}

#[test]
fn a_market_that_is_suspended_at_its_start_opens_only_in_play_or_with_a_later_start() {
    for is_postponed in [false, true] {
        let mut table = Table::of(MarketDefinition { start: Some(5_000), ..definition(3) }, options(None, false));
        let market = table.id;
        table.rig.ok(Command::Suspend { market });
        table.wait(4_000);
        assert_eq!(table.rig.run(Command::Open { market }), Verdict::Refused(Refusal::WrongState));
        table.rig.ok(if is_postponed {
            let update = MarketUpdate { start: Some(Some(9_000)), ..MarketUpdate::default() };
            Command::UpdateMarket { market, update: update.into(), reference: table.rig.reference() }
        } else {
            Command::TurnInPlay { market, bet_delay_s: 3 }
        });
        table.rig.drain();
        table.rig.ok(Command::Open { market });
    }
}
