//! Checks the safeguards that span cells, while messages come late and twice and the cells crash: a clerk's payments add
//! up to one threshold, and an exclusion reaches the person's other accounts.

use stakehold_actors::domain::{
    command::{AdminCommand, Command, Verdict},
    customers::{
        credentials::UserName,
        person::{Details, Gates, PersonAction, Registration},
        protection::ProtectionChange,
    },
    past::format,
    staff::{Allowance, Claim, Policy, Safeguards},
    types::{AccountId, Actor, HOME, Minor, Reference, StaffId},
};
use stakehold_raft::{CellId, Cells, machine::Stamp, replica::Item};

use super::{
    approvals::by,
    people::{hash, person},
    world::World,
};
use crate::{
    oracles::{Violation, ensure},
    rng::{self, Rng},
};

const STEPS: u64 = 150;
/// Names the random stream.
const SAFEGUARDS: u64 = 0x5afe;
const CLERK: Actor = Actor::Staff(StaffId(123_456));
const THRESHOLD: Minor = Minor(1_000);

struct Cluster {
    world: World,
    rng: Rng,
    now: Stamp,
}

/// A payment that its cell's leader is preparing.
enum Stage {
    Claimed(Claim),
    Counted(Claim, Allowance),
    Allowed,
}

impl Cluster {
    fn run(&mut self, cell: CellId, command: Command) -> Option<Verdict> {
        self.now += 1;
        self.world.command(cell, self.now, command)
    }

    fn administer(&mut self, cell: CellId, actor: Actor, command: AdminCommand) {
        self.run(cell, by(actor, Command::Admin(command.into())));
    }

    /// Nothing is acknowledged, so every delivery repeats the earlier ones.
    fn deliver(&mut self, from: CellId, to: CellId) {
        if let Some(delivery) = self.world.books.replica(from).outgoing(to, 0, usize::MAX) {
            self.world.item(to, self.now, Item::Deliver(delivery));
        }
    }

    fn disturb(&mut self) -> Result<(), Violation> {
        let [from, to] = [(); 2].map(|()| CellId(self.rng.below(4) as u16));
        self.deliver(from, to);
        if self.rng.percent(10) {
            self.world.freeze(from);
        }
        if self.rng.percent(5) { self.world.restart(to) } else { Ok(()) }
    }

    /// Enough rounds for a bar to pass over all accounts of a person.
    fn come_to_rest(&mut self) {
        (0..16 * 8).for_each(|turn| self.deliver(CellId(turn % 4), CellId(turn / 4 % 4)));
    }

    fn payments(&mut self, accounts: u64) -> Result<(), Violation> {
        let policy = Policy { payment_threshold: THRESHOLD, ..Policy::default() };
        self.administer(HOME, Actor::Operator, AdminCommand::SetRules(policy, Safeguards::NEW));
        self.come_to_rest();
        let (mut pending, mut asked, mut paid) = (Vec::new(), Minor::ZERO, Minor::ZERO);
        for step in 0..STEPS {
            self.disturb()?;
            if pending.is_empty() || self.rng.percent(15) {
                let (account, amount) = (AccountId(1 + self.rng.below(accounts)), Minor(self.rng.between(1, 150)));
                let reference = Reference::new(&format!("p{step}")).expect("visible ASCII");
                let (cell, command) =
                    (self.world.wallet_cell(account), Command::Deposit { account, amount, reference });
                let claim = self.world.books.cell(cell).claim_of(self.now, CLERK, &command);
                let claim = claim.ok_or_else(|| Violation::new("Reference", format!("{command:?} is not counted")))?;
                pending.push((cell, command, amount, Stage::Claimed(claim)));
                asked += amount;
                continue;
            }
            let (cell, command, amount, stage) = pending.swap_remove(self.rng.below(pending.len() as u64) as usize);
            let next = match stage {
                Stage::Claimed(claim) => {
                    self.administer(HOME, CLERK, AdminCommand::Claim(claim));
                    Stage::Counted(claim, self.world.books.cell(HOME).staff().allowance_for(self.now, claim))
                }
                Stage::Counted(claim, allowance) => {
                    self.administer(cell, CLERK, AdminCommand::Allow(claim, allowance));
                    Stage::Allowed
                }
                Stage::Allowed => {
                    let has_run = matches!(self.run(cell, by(CLERK, command)), Some(Verdict::Wallet(_)));
                    paid += if has_run { amount } else { Minor::ZERO };
                    ensure!(paid <= THRESHOLD, "Reference", "a clerk has paid {paid} alone, over {THRESHOLD}");
                    ensure!(has_run || asked > THRESHOLD, "Reference", "a payment waits, of only {asked} in all");
                    continue;
                }
            };
            pending.push((cell, command, amount, next));
        }
        Ok(())
    }

    /// Each account belongs to one of a few people, who vary their name and the tag of their address.
    fn exclusions(&mut self, first: u64) -> Result<(), Violation> {
        let (mut owners, mut excluded) = (Vec::new(), Vec::new());
        for account in (first..first + 12).map(AccountId) {
            let (cell, owner) = (self.world.wallet_cell(account), self.rng.below(4));
            let email = UserName::new(&format!("p{owner}+{account}@example.org")).expect("an address");
            let details = Details::new(email, format!("Name{account} Only"), format!("199{owner}-01-01"), "GB".into());
            let marks = details.marks();
            let registration =
                Box::new(Registration { details, terms: "1".into(), password: hash(0), deposit_limit: None });
            let register =
                PersonAction::Register { registration, gates: Gates::default(), namesakes: vec![], attempt: 0 };
            self.run(cell, person(account, register));
            if self.rng.percent(20) {
                self.run(cell, Command::Protect { account, change: ProtectionChange::Exclude { months: 6 } });
                excluded.push(owner);
            }
            self.disturb()?;
            self.run(cell, person(account, PersonAction::Link(marks)));
            (0..5).try_for_each(|_| self.disturb())?;
            owners.push((account, cell, owner));
        }
        self.come_to_rest();
        for (account, cell, owner) in owners {
            ensure!(
                self.world.books.cell(cell).customers().open_cases() == 0,
                "Reference",
                "{cell} doubts what is certain"
            );
            let is = self.world.books.cell(cell).protection(self.now, account).map(|view| view.exclusion.is_some());
            ensure!(
                is == Some(excluded.contains(&owner)),
                "Reference",
                "{account} of person {owner} is excluded: {is:?}"
            );
        }
        Ok(())
    }
}

/// The safeguards of this seed's episode.
///
/// # Errors
/// The first violation.
pub(super) fn episode(seed: u64) -> Result<(), Violation> {
    const ACCOUNTS: u64 = 12;
    let cells = Cells::new(4).expect("a power of two");
    let mut cluster = Cluster { world: World::new(cells), rng: Rng::new(rng::of(seed, &[SAFEGUARDS])), now: 1 };
    for cell in cells.all() {
        cluster.run(cell, Command::Raise { format: format::NEWEST });
    }
    for account in (1..=ACCOUNTS).map(AccountId) {
        cluster.run(cluster.world.wallet_cell(account), Command::CreateAccount { account, name: "u".into() });
    }
    cluster.payments(ACCOUNTS)?;
    cluster.exclusions(ACCOUNTS + 1)
}
