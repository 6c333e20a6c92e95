//! Routes for an account's password, keys and profile.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::logins::{AddKey, AddedKey, Login, Profile, SetPassword};

const LOGIN: &str = "/v1/accounts/{account}/login";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginRoute {
    Show,
    SetPassword,
    Disable,
    SetProfile,
    AddKey,
    RevokeKey,
}

const fn act(which: LoginRoute) -> Act {
    Act::Special(Special::Login(which))
}

pub(super) const SHOW: Route =
    route(Method::GET, LOGIN, "login", "Get an account's user name, keys and profile", act(LoginRoute::Show))
        .answer::<Login>();

pub(super) const SET_PASSWORD: Route = route(
    Method::PUT,
    LOGIN,
    "set_password",
    "Set the user name and password, which ends all sessions and any lock-out",
    act(LoginRoute::SetPassword),
)
.operator()
.body::<SetPassword>();

pub(super) const DISABLE: Route =
    route(Method::DELETE, LOGIN, "disable_login", "Remove the password, keys and sessions", act(LoginRoute::Disable))
        .operator();

pub(super) const SET_PROFILE: Route = route(
    Method::PUT,
    "/v1/accounts/{account}/profile",
    "set_profile",
    "Describe an account's holder",
    act(LoginRoute::SetProfile),
)
.operator()
.body::<Profile>();

pub(super) const ADD_KEY: Route = route(
    Method::POST,
    "/v1/accounts/{account}/keys",
    "add_key",
    "Add an application key or a client certificate",
    act(LoginRoute::AddKey),
)
.operator()
.body::<AddKey>()
.created::<AddedKey>();

pub(super) const REVOKE_KEY: Route = route(
    Method::DELETE,
    "/v1/accounts/{account}/keys/{key}",
    "revoke_key",
    "Revoke an application key or a client certificate",
    act(LoginRoute::RevokeKey),
)
.operator();
