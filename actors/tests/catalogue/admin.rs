//! Rules of administration that need days to pass, or a restore. The simulator's model covers payments.

use stakehold_actors::domain::{
    acts::ActOutcome,
    cell::Cell,
    command::{AdminCommand, Attributed, Command, Decision, UNOPPOSED_MS, Verdict},
    customers::{
        credentials::{Digest, PasswordHash, Secret, UserName},
        factors::FactorKind,
        login::{Asker, Holder, LoginAction, LoginCommand},
        restrictions::{HOLD_MS, Standing},
    },
    past::format,
    staff::Policy,
    types::{AccountId, Actor, ApprovalId, HOME, Minor, Reference, Refusal, Role, Roles, StaffId},
};
use stakehold_raft::{Cells, Machine as _, Out};

const ACCOUNT: AccountId = AccountId(7);
const ADMIN: Roles = Roles::of(&[Role::Admin]);
const CODE: Digest = Digest([1; 32]);

#[derive(Clone)]
struct Office {
    cell: Cell,
    now: u64,
}

fn user() -> UserName {
    UserName::new("user").unwrap()
}

impl Office {
    /// A funded account, and the admins 1 and 2.
    fn new(four_eyes: bool) -> Self {
        let mut office = Self { cell: Cell::new(HOME, Cells::new(1).unwrap()), now: 1 };
        office.run(Command::Raise { format: format::NEWEST });
        office.run(Command::CreateAccount { account: ACCOUNT, name: "u".into() });
        office.run(Command::Deposit {
            account: ACCOUNT,
            amount: Minor(1_000),
            reference: Reference::new("d").unwrap(),
        });
        for staff in [1, 2].map(StaffId) {
            let add = AdminCommand::AddStaff { staff, user: user(), name: "n".into(), roles: ADMIN, code: CODE };
            office.admin(Actor::Operator, add);
            let (secret, hash) =
                (Secret(vec![1]), PasswordHash { memory_kib: 8, passes: 1, salt: [0; 16], output: CODE });
            let (enrolment, name) = (Digest::of(&secret.0), String::new());
            for action in [
                LoginAction::Redeem { code: CODE, hash },
                LoginAction::Enrol { kind: FactorKind::Totp, secret: secret.clone() },
                LoginAction::AddFactor { enrolment, name, secret, counter: 0, recovery_codes: vec![] },
            ] {
                let command = LoginCommand { holder: Holder::Staff(staff), asker: Asker::Node, action };
                office.run(Command::Login(Box::new(command)));
            }
        }
        let policy = Policy { four_eyes, ..Policy::default() };
        assert_eq!(office.admin(Actor::Operator, AdminCommand::SetPolicy(policy)), Verdict::Done);
        office
    }

    /// Also passes the cell through a snapshot.
    fn run(&mut self, command: Command) -> Verdict {
        let mut out = Out::new([].into());
        self.cell.fire(self.now, &mut out);
        let verdict = self.cell.apply(self.now, command, &mut out);
        let restored = self.cell.restore(&Cell::snapshot(&self.cell).flatten().collect::<Vec<u8>>()).unwrap();
        assert_eq!(restored.digest(), self.cell.digest());
        self.cell = restored;
        verdict
    }

    fn admin(&mut self, actor: Actor, command: AdminCommand) -> Verdict {
        let command = Command::Admin(Box::new(command));
        self.run(Command::By(Box::new(Attributed { actor, reason: String::new(), command })))
    }

    fn propose(&mut self, actor: Actor, command: AdminCommand) -> ApprovalId {
        let Verdict::ApprovalRequired(id) = self.admin(actor, command) else { panic!("it did not wait") };
        id
    }

    fn decide(&mut self, staff: u64, approval: ApprovalId, approves: bool) -> Verdict {
        let decision =
            Decision { approval, actor: Actor::Staff(StaffId(staff)), roles: ADMIN, approves, reason: "".into() };
        self.run(Command::Decide(Box::new(decision)))
    }

    fn withdraw(&mut self) -> Result<(), Refusal> {
        let reference = Reference::new(&format!("w{}", self.now)).unwrap();
        match self.run(Command::Withdraw { account: ACCOUNT, amount: Minor(1), reference }) {
            Verdict::Refused(refusal) => Err(refusal),
            _ => Ok(()),
        }
    }

    fn roles(&self, staff: u64) -> Roles {
        self.cell.login(Holder::Staff(StaffId(staff))).unwrap().roles
    }
}

#[test]
fn only_the_operators_unopposed_change_of_staff_takes_effect_by_itself() {
    let mut office = Office::new(true);
    let promote = |staff| AdminCommand::SetRoles { staff: StaffId(staff), roles: Roles::ALL };
    let ids = [
        office.propose(Actor::Operator, promote(1)),
        office.propose(Actor::Operator, promote(2)),
        office.propose(Actor::Staff(StaffId(1)), AdminCommand::DisableStaff { staff: StaffId(2) }),
        office.propose(Actor::Operator, AdminCommand::SetPolicy(Policy::default())),
    ];
    office.now += UNOPPOSED_MS - 1;
    office.decide(1, ids[1], false);
    assert_eq!(office.roles(1), ADMIN);
    office.now += 1;
    assert_eq!(office.decide(2, ids[0], false), Verdict::Refused(Refusal::ApprovalDecided));
    assert_eq!([office.roles(1), office.roles(2)], [Roles::ALL, ADMIN]);
    let outcomes = ids.map(|id| office.cell.approval(id).unwrap().outcome);
    assert_eq!(outcomes, [ActOutcome::Done, ActOutcome::Rejected, ActOutcome::Expired, ActOutcome::Expired]);
}

#[test]
fn an_admin_cannot_veto_their_dismissal_or_act_within_a_lease_of_it() {
    let mut office = Office::new(true);
    let policy_off = office.propose(Actor::Operator, AdminCommand::SetPolicy(Policy::default()));
    let dismissal = office.propose(Actor::Operator, AdminCommand::DisableStaff { staff: StaffId(2) });
    assert_eq!(office.decide(2, dismissal, false), Verdict::Forbidden);
    office.decide(1, dismissal, true);
    assert_eq!(office.decide(2, policy_off, true), Verdict::Forbidden);
    let revenge = AdminCommand::DisableStaff { staff: StaffId(1) };
    assert_eq!(office.admin(Actor::Staff(StaffId(2)), revenge), Verdict::Forbidden);
}

#[test]
fn a_reset_holds_withdrawals_for_a_day() {
    let mut office = Office::new(false);
    office.admin(Actor::Operator, AdminCommand::Reset { holder: Holder::Account(ACCOUNT), user: user(), code: CODE });
    office.now += HOLD_MS - 1;
    assert_eq!(office.withdraw(), Err(Refusal::WithdrawalHeld));
    office.now += 1;
    assert_eq!(office.withdraw(), Ok(()));
}

#[test]
fn a_restore_keeps_later_dismissals_and_blocks_and_expires_the_proposals() {
    let mut office = Office::new(true);
    let demotion = office.propose(Actor::Operator, AdminCommand::SetRoles { staff: StaffId(2), roles: Roles::NONE });
    let mut latest = office.clone();
    latest.decide(1, demotion, true);
    latest.admin(Actor::Operator, AdminCommand::SetStanding { account: ACCOUNT, standing: Standing::Blocked });
    let forgotten = latest.propose(Actor::Operator, AdminCommand::ReleaseHold { account: ACCOUNT });
    office.cell.recover(office.now, Some(&latest.cell), &mut Out::new([].into()));
    assert_eq!([office.roles(1), office.roles(2)], [ADMIN, Roles::NONE]);
    assert_eq!(office.withdraw(), Err(Refusal::AccountBlocked));
    assert_eq!(office.decide(1, demotion, true), Verdict::Refused(Refusal::ApprovalDecided));
    assert!(office.propose(Actor::Operator, AdminCommand::ReleaseHold { account: ACCOUNT }) > forgotten);
}

#[test]
fn a_flood_of_proposals_leaves_room_to_dismiss_its_author() {
    let (mut office, author) = (Office::new(true), Actor::Staff(StaffId(2)));
    let reset = |n| AdminCommand::Reset { holder: Holder::Staff(StaffId(1)), user: user(), code: Digest([n; 32]) };
    let verdicts: Vec<_> = (0..=100).map(|n| office.admin(author, reset(n))).collect();
    assert_eq!(verdicts.iter().position(|verdict| *verdict == Verdict::Refused(Refusal::TooManyApprovals)), Some(100));
    office.propose(Actor::Operator, AdminCommand::DisableStaff { staff: StaffId(2) });
}
