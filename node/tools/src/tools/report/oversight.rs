//! The reports on limits, acts and cases.

use super::{Entry, Field, ReportError, Sheet, Table};
use crate::protocol::json::{
    acts::{ActActor, ActRecord},
    cases::Case,
    protection::LimitEvent,
};

fn actor(actor: ActActor) -> Field {
    Field::Plain(match actor {
        ActActor::Operator => "operator".into(),
        ActActor::Account { account } => format!("account {account}"),
        ActActor::Staff { staff } => format!("staff {staff}"),
    })
}

pub(super) struct Limits;

impl Table for Limits {
    fn columns(&self) -> &'static str {
        "cell sequence account change kind period amount until"
    }

    fn types(&self) -> &'static [&'static str] {
        &["limit"]
    }

    fn take(&mut self, entry: &Entry<'_>, sheet: &mut Sheet<'_>) -> Result<(), ReportError> {
        let LimitEvent { account, change, kind, period, amount, until, .. } = entry.data()?;
        let mut fields = entry.place();
        fields.extend([
            Field::number(account),
            Field::word(change),
            Field::maybe(kind, Field::word),
            Field::maybe(period, Field::word),
            Field::maybe(amount, Field::amount),
            Field::maybe(until, Field::time),
        ]);
        Ok(sheet.item(entry.at, &fields)?)
    }
}

pub(super) struct Acts;

impl Table for Acts {
    fn columns(&self) -> &'static str {
        "cell sequence actor action account market staff amount reference detail reason status refusal approval \
         decider decider_reason"
    }

    fn types(&self) -> &'static [&'static str] {
        &["act"]
    }

    fn take(&mut self, entry: &Entry<'_>, sheet: &mut Sheet<'_>) -> Result<(), ReportError> {
        let act: ActRecord = entry.data()?;
        let mut fields = entry.place();
        fields.extend([actor(act.actor), Field::Text(act.deed.action)]);
        fields.extend([act.deed.account, act.deed.market, act.deed.staff].map(|id| Field::maybe(id, Field::number)));
        fields.extend([
            Field::maybe(act.deed.amount, Field::amount),
            Field::maybe(act.deed.reference, Field::Text),
            Field::Text(act.deed.detail),
            Field::Text(act.reason),
            Field::word(act.status),
            Field::maybe(act.refusal, Field::Text),
            Field::maybe(act.approval, Field::number),
            Field::maybe(act.decider, actor),
            Field::maybe(act.decider_reason, Field::Text),
        ]);
        Ok(sheet.item(entry.at, &fields)?)
    }
}

pub(super) struct Cases;

impl Table for Cases {
    fn columns(&self) -> &'static str {
        "cell sequence case rule account market status held actor summary note"
    }

    fn types(&self) -> &'static [&'static str] {
        &["case"]
    }

    fn take(&mut self, entry: &Entry<'_>, sheet: &mut Sheet<'_>) -> Result<(), ReportError> {
        let case: Case = entry.data()?;
        let mut fields = entry.place();
        fields.extend([
            Field::number(case.case),
            Field::word(case.rule),
            Field::maybe(case.account, Field::number),
            Field::maybe(case.market, Field::number),
            Field::word(case.status),
            Field::word(case.held),
            actor(case.reviewer.unwrap_or(case.opened_by)),
            Field::Text(case.summary),
            Field::maybe(case.note, Field::Text),
        ]);
        Ok(sheet.item(entry.at, &fields)?)
    }
}
