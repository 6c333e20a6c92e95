//! Endpoints for logging in and out.

use super::{
    Endpoint, NoBody, Special,
    description::{get, post},
    errors::AUTHENTICATION,
};
use crate::protocol::json::{
    Empty,
    sign_in::{LogIn, LoginStep, Me, PresentFactor, RedeemCode, Redeemed},
};

endpoints!(
    pub const LOG_IN: Endpoint<(), LogIn, LoginStep> =
        post("/v1/login", "log_in", "Log in with a password, as an account or as staff")
            .public()
            .errors(AUTHENTICATION)
            .special(Special::SignIn(SignInRoute::LogIn));

    pub const PRESENT_FACTOR: Endpoint<(), PresentFactor, LoginStep> =
        post("/v1/login/factor", "present_factor", "Complete a login with a code or a passkey")
            .public()
            .errors(AUTHENTICATION)
            .special(Special::SignIn(SignInRoute::PresentFactor));

    pub const REDEEM_CODE: Endpoint<(), RedeemCode, Redeemed> =
        post("/v1/login/reset", "redeem_reset_code", "Set a password with a one-time code")
            .public()
            .errors(AUTHENTICATION)
            .special(Special::SignIn(SignInRoute::RedeemCode));

    pub const LOG_OUT: Endpoint<(), Empty, Empty> =
        post("/v1/logout", "log_out", "End this session").special(Special::SignIn(SignInRoute::LogOut));

    pub const ME: Endpoint<(), NoBody, Me> =
        get("/v1/me", "me", "Get the caller and its rights").special(Special::SignIn(SignInRoute::Me));
);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignInRoute {
    LogIn,
    PresentFactor,
    RedeemCode,
    LogOut,
    Me,
}
