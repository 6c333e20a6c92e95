//! Routes for logging in and out.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::{
    Empty,
    sign_in::{LogIn, LoginStep, Me, PresentFactor, RedeemCode, Redeemed},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignInRoute {
    LogIn,
    PresentFactor,
    RedeemCode,
    LogOut,
    Me,
}

const fn post(path: &'static str, name: &'static str, summary: &'static str, to: SignInRoute) -> Route {
    route(Method::POST, path, name, summary, Act::Special(Special::SignIn(to)))
}

pub(super) const LOG_IN: Route =
    post("/v1/login", "log_in", "Log in with a password, as an account or as staff", SignInRoute::LogIn)
        .public()
        .body::<LogIn>()
        .answer::<LoginStep>();

pub(super) const PRESENT_FACTOR: Route =
    post("/v1/login/factor", "present_factor", "Complete a login with a code or a passkey", SignInRoute::PresentFactor)
        .public()
        .body::<PresentFactor>()
        .answer::<LoginStep>();

pub(super) const REDEEM_CODE: Route =
    post("/v1/login/reset", "redeem_reset_code", "Set a password with a one-time code", SignInRoute::RedeemCode)
        .public()
        .body::<RedeemCode>()
        .answer::<Redeemed>();

pub(super) const LOG_OUT: Route =
    post("/v1/logout", "log_out", "End this session", SignInRoute::LogOut).body::<Empty>();

pub(super) const ME: Route =
    route(Method::GET, "/v1/me", "me", "Get the caller and its rights", Act::Special(Special::SignIn(SignInRoute::Me)))
        .answer::<Me>();
