//! Payments through a provider. `rules`, `by_staff` and `restore` drive one cell. The others run real processes against
//! the fake provider on loopback.

mod by_staff;
mod cluster;
mod restore;
mod rig;
mod rules;
mod site;
mod webhooks;
