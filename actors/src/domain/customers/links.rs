//! Links between the accounts of one person, by which a time-out or an exclusion reaches all of them.
//!
//! Each account has a few [`Mark`]s, hashes of its details. The cell of a mark lists the accounts that have it. A barred
//! account's cell tells the cells of its marks, and they tell the cells of the other accounts.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{
    credentials::{NameKey, UserName},
    person::{Details, name_ends},
    protection::Exclusion,
};
use crate::domain::types::AccountId;

/// Of one account.
pub const MARKS_MAX: usize = 8;

/// How surely two accounts with the same mark belong to one person.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Likeness {
    /// The mailbox and the date of birth. A registration proves its mailbox, so such accounts share a bar.
    Same,
    /// The first and last name, and the date of birth.
    Namesake,
    /// The mailbox alone, or the date of birth with one name and the initial of the other.
    Similar,
}

pub type Mark = (NameKey, Likeness);

impl Details {
    /// The result depends on a library's tables, so no cell may compute it.
    pub fn marks(&self) -> Vec<Mark> {
        let name = deunicode::deunicode(&self.name).to_ascii_lowercase().replace(['\'', '`'], "");
        let ([first, last], born, mailbox) = (name_ends(&name), &self.born, mailbox(&self.email));
        let initial = |word: &str| word.chars().next().unwrap_or(' ');
        let mut marks = vec![
            (NameKey::of(&format!("{mailbox} {born}")), Likeness::Same),
            (self.mark, Likeness::Namesake),
            (NameKey::of(&format!("{first} {last} {born}")), Likeness::Namesake),
            (NameKey::of(&format!("mailbox {mailbox}")), Likeness::Similar),
            (NameKey::of(&format!("{first} {}. {born}", initial(last))), Likeness::Similar),
            (NameKey::of(&format!("{last} {}. {born}", initial(first))), Likeness::Similar),
        ];
        marks.dedup();
        marks
    }
}

/// Addresses that differ only in a `+tag` reach one mailbox, and at Gmail also those that differ in dots.
pub fn mailbox(address: &UserName) -> String {
    let (local, domain) = address.as_str().split_once('@').unwrap_or_default();
    let local = local.split('+').next().unwrap_or(local);
    match domain {
        "gmail.com" | "googlemail.com" => format!("{}@gmail.com", local.replace('.', "")),
        _ => format!("{local}@{domain}"),
    }
}

/// A barred account, as the accounts that are linked to it learn of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bar {
    pub account: AccountId,
    /// Its mark of [`Likeness::Same`], so that it does not matter which message reaches an account first.
    pub mailbox: Option<NameKey>,
    pub registered: Stamp,
    pub is_verified: bool,
    pub time_out_ends: Stamp,
    pub exclusion: Option<Exclusion>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkMessage {
    /// For the mark's cell.
    Enlist(NameKey, AccountId),
    /// For a barred account's cell: another account has one of its marks now.
    Announce(AccountId),
    /// For the mark's cell.
    Spread(NameKey, Bar),
    /// For the cell of an account that has the mark.
    Reach(AccountId, Bar),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Links {
    pub marks: Vec<Mark>,
    /// The barred accounts that have got this one a case. Staff decide on each pair once.
    pub raised_by: Vec<AccountId>,
    /// Whether it can neither deposit nor bet until staff set its identity.
    pub is_doubted: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn likeness(first: (&str, &str, &str), second: (&str, &str, &str)) -> Option<Likeness> {
        let marks = |(email, name, born): (&str, &str, &str)| {
            Details::new(UserName::new(email).unwrap(), name.into(), born.into(), "GB".into()).marks()
        };
        marks(first).into_iter().find(|mark| marks(second).contains(mark)).map(|(_, likeness)| likeness)
    }

    #[test]
    fn other_spellings_of_a_person_share_a_mark() {
        const BORN: &str = "1990-05-17";
        let first = ("a.b@gmail.com", "Jonathan O'Weiß", BORN);
        for (second, expected) in [
            (("ab+2@googlemail.com", "Someone Else", BORN), Some(Likeness::Same)),
            (("x@example.org", "JONATHAN O\u{b4}WEISS", BORN), Some(Likeness::Namesake)),
            (("x@example.org", "Dr OʼWeiss Jonathan", BORN), Some(Likeness::Namesake)),
            (("x@example.org", "Jon O'Weiss", BORN), Some(Likeness::Similar)),
            (("ab+2@gmail.com", "Someone Else", "1980-01-01"), Some(Likeness::Similar)),
            (("x@example.org", "Jonathan O'Weiß", "1980-01-01"), None),
            (("a.b@example.org", "Mary O'Weiß", BORN), None),
        ] {
            assert_eq!(likeness(first, second), expected, "{second:?}");
        }
    }
}
