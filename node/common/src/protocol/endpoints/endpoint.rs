//! An endpoint with its types, and the [`Route`] that the server makes of it.

use std::{marker::PhantomData, ops::Deref};

use serde::de::DeserializeOwned;
use stakehold_actors::api::Request;
use utoipa::ToSchema;

use super::{Access, Answer, Description, Input, Path, Schemas, Special, description::Shape, errors::UNKNOWN_STAFF};
use crate::protocol::problem::Problem;

/// An endpoint whose path has the parameters `P`, whose request has the body `B`, and whose answer is an `A`.
pub struct Endpoint<P, B, A> {
    pub description: Description,
    service: Service<P, B>,
    answer: PhantomData<fn() -> A>,
}

enum Service<P, B> {
    Call(Read<P, B>),
    Special(Special),
}

type Read<P, B> = fn(&mut Input<'_>, P, B) -> Result<Request, Problem>;

/// The body of a request that has none.
pub struct NoBody;

/// An answer of server-sent events, each of which is a `T`.
pub struct Events<T>(PhantomData<T>);

/// An answer that has no JSON schema.
pub struct Raw;

/// An [`Endpoint`] without its types.
#[derive(Clone, Copy, Debug)]
pub struct Route {
    description: Description,
    pub act: Act,
}

#[derive(Clone, Copy, Debug)]
pub enum Act {
    Call(fn(&mut Input<'_>) -> Result<Request, Problem>),
    Special(Special),
}

impl Description {
    /// Completes an endpoint that is one request to the exchange.
    pub(super) const fn call<P: Path, B: Body, A: Answered>(self, read: Read<P, B>) -> Endpoint<P, B, A> {
        Endpoint::new(self, Service::Call(read))
    }

    /// Completes an endpoint that has a handler in the server.
    pub(super) const fn special<P: Path, B: Body, A: Answered>(self, special: Special) -> Endpoint<P, B, A> {
        Endpoint::new(self, Service::Special(special))
    }
}

#[expect(private_bounds, reason = "only the descriptions are made of these traits")]
impl<P: Path, B: Body, A: Answered> Endpoint<P, B, A> {
    const fn new(description: Description, service: Service<P, B>) -> Self {
        assert!(parameter_count(description.path) == P::COUNT, "the path and its type have different parameters");
        let answer = match A::FORM {
            Form::Json(shape) => Answer::Json(description.status, shape),
            Form::Events(shape) => Answer::Events(shape),
            Form::Raw => Answer::Text(description.media),
        };
        Self { description: Description { body: B::SHAPE, answer, ..description }, service, answer: PhantomData }
    }

    /// The twin of an account's endpoint, for the login of a member of staff.
    pub(super) const fn for_staff<Q: Path>(&self, path: &'static str, name: &'static str) -> Endpoint<Q, B, A> {
        let Service::Special(special) = self.service else { panic!("a call names an account") };
        Description { path, name, ..self.description }.operator().refusals(&[UNKNOWN_STAFF]).special(special)
    }

    /// `read` must call [`Self::read`]. A constant cannot make that closure for itself.
    pub(super) const fn route(&self, read: fn(&mut Input<'_>) -> Result<Request, Problem>) -> Route {
        let act = match self.service {
            Service::Call(_) => Act::Call(read),
            Service::Special(special) => Act::Special(special),
        };
        Route { description: self.description, act }
    }

    pub(super) fn read(&self, input: &mut Input<'_>) -> Result<Request, Problem> {
        let Service::Call(read) = self.service else { unreachable!("the route of a special endpoint reads nothing") };
        let path = P::read(&mut input.path.iter().map(|(_, value)| *value));
        let (path, body) = (path.ok_or_else(|| Problem::invalid("The path lacks a parameter."))?, B::read(input)?);
        read(input, path, body)
    }
}

const fn parameter_count(path: &str) -> usize {
    let (mut bytes, mut count) = (path.as_bytes(), 0);
    while let [first, rest @ ..] = bytes {
        (bytes, count) = (rest, count + (*first == b'{') as usize);
    }
    count
}

impl Route {
    /// The largest body, unless the node's limit is lower.
    pub fn body_limit(&self) -> usize {
        // Markets have up to a thousand runners. Staff who have shown only a password reach the login routes.
        let is_trusted = self.access == Access::Operator && !matches!(self.act, Act::Special(Special::Login(_)));
        self.body_bytes_max.unwrap_or(if is_trusted { usize::MAX } else { 16 << 10 })
    }
}

impl Deref for Route {
    type Target = Description;

    fn deref(&self) -> &Description {
        &self.description
    }
}

pub(super) trait Body: Sized {
    const SHAPE: Option<Shape>;

    fn read(input: &Input<'_>) -> Result<Self, Problem>;
}

impl<T: ToSchema + DeserializeOwned> Body for T {
    const SHAPE: Option<Shape> = Some(Schemas::add::<T>);

    fn read(input: &Input<'_>) -> Result<Self, Problem> {
        input.json()
    }
}

impl Body for NoBody {
    const SHAPE: Option<Shape> = None;

    fn read(_: &Input<'_>) -> Result<Self, Problem> {
        Ok(Self)
    }
}

pub(super) trait Answered {
    const FORM: Form;
}

pub(super) enum Form {
    Json(Shape),
    Events(Shape),
    Raw,
}

impl<T: ToSchema> Answered for T {
    const FORM: Form = Form::Json(Schemas::add::<T>);
}

impl<T: ToSchema> Answered for Events<T> {
    const FORM: Form = Form::Events(Schemas::add::<T>);
}

impl Answered for Raw {
    const FORM: Form = Form::Raw;
}
