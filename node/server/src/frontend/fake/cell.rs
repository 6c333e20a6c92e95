//! Serves logins and administration from one real cell, whose clock stays at 0.

use stakehold_actors::{
    api::ApiError,
    domain::{
        cell::Cell,
        command::{Attributed, Command, Verdict},
        customers::login::{LoginOutcome, LoginRequest},
        oversight::{AdminOutcome, AdminRequest},
        past::format,
        types::HOME,
    },
};
use stakehold_raft::{Cells, Machine as _, Out};

use super::ADA;

pub fn new() -> Cell {
    let mut cell = Cell::new(HOME, Cells::new(1).unwrap());
    apply(&mut cell, Command::Raise { format: format::NEWEST }).unwrap();
    apply(&mut cell, Command::CreateAccount { account: ADA, name: "Ada".into() }).unwrap();
    cell
}

fn apply(cell: &mut Cell, command: Command) -> Result<Verdict, ApiError> {
    match cell.apply(0, command, &mut Out::new([].into())) {
        Verdict::Refused(refusal) => Err(ApiError::Refused(refusal)),
        Verdict::Forbidden => Err(ApiError::Forbidden),
        Verdict::ApprovalRequired(approval) => Err(ApiError::ApprovalRequired { approval }),
        verdict => Ok(verdict),
    }
}

pub fn login(cell: &mut Cell, request: LoginRequest) -> Result<LoginOutcome, ApiError> {
    match request {
        LoginRequest::Read(query) => cell.query_login(query).map_err(ApiError::Refused),
        LoginRequest::Change(command) => match apply(cell, Command::Login(command))? {
            Verdict::Login(outcome) => Ok(outcome),
            other => panic!("{other:?}"),
        },
    }
}

pub fn admin(cell: &mut Cell, request: AdminRequest) -> Result<AdminOutcome, ApiError> {
    let command = match request {
        AdminRequest::Read(_, query) => return Ok(cell.query_admin(&query)),
        AdminRequest::Decide(decision) => Command::Decide(decision),
        AdminRequest::OpenCase { actor, finding } => Command::OpenCase { actor, finding },
        AdminRequest::Correct { actor, reason, correction } => {
            Command::By(Box::new(Attributed { actor, reason, command: Command::Correct(correction) }))
        }
        AdminRequest::Change { actor, reason, command } => {
            Command::By(Box::new(Attributed { actor, reason, command: Command::Admin(command) }))
        }
    };
    Ok(match apply(cell, command)? {
        Verdict::Decided(approval) => AdminOutcome::Decided(approval),
        Verdict::Case(case) => AdminOutcome::Cases(vec![*case]),
        _ => AdminOutcome::Done,
    })
}
