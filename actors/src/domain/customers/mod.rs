//! Customers.

pub mod cases;
pub mod credentials;
pub mod factors;
pub mod keys;
pub mod links;
mod lockout;
pub mod login;
pub mod logins;
pub mod notices;
mod password;
pub mod person;
pub mod protection;
pub mod restrictions;
#[cfg(test)]
mod tests;
