//! Payments through a provider. `rules` and `restore` drive one cell. The others run real processes against the fake
//! provider on loopback.

#[expect(dead_code, reason = "the security tests use the rest")]
#[path = "../security/exchange.rs"]
mod exchange;

mod cluster;
mod restore;
mod rig;
mod rules;
mod site;
mod webhooks;
