//! What is said about an endpoint, without its Rust types.

use std::collections::BTreeMap;

use hyper::Method;
use stakehold_actors::domain::types::Refusal;
use utoipa::{
    ToSchema,
    openapi::{Ref, RefOr, Schema},
};

/// Begun by the function of its method, such as `get`, and completed by `call` or `special`.
#[derive(Clone, Copy, Debug)]
pub struct Description {
    pub method: &'static Method,
    /// Path template, with integer parameters in braces. A last `{tile}` takes the rest of the path.
    pub path: &'static str,
    /// The OpenAPI `operationId`, and the `route` label in metrics.
    pub name: &'static str,
    pub summary: &'static str,
    /// Further paragraphs for the OpenAPI document.
    pub notes: &'static [&'static str],
    pub access: Access,
    /// A query parameter's name determines its [type](super::query::Kind).
    pub query: &'static [Parameter],
    /// The endpoint's own request headers. All are integers.
    pub headers: &'static [Parameter],
    pub body: Option<Shape>,
    pub answer: Answer,
    /// Whether the endpoint only cancels orders.
    pub is_cancel: bool,
    pub(super) body_bytes_max: Option<usize>,
    pub(super) refusals: &'static [&'static [Refusal]],
    pub(super) errors: &'static [Code],
    pub(super) status: u16,
    pub(super) media: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// No token needed.
    Public,
    /// Any valid token. An account can access only its own data.
    Token,
    /// The operator, and staff as far as their roles allow.
    Operator,
}

#[derive(Clone, Copy, Debug)]
pub enum Answer {
    Json(u16, Shape),
    /// Server-sent events, with the schema of one event.
    Events(Shape),
    /// Media type.
    Text(&'static str),
}

/// Name and description of a query parameter or header.
pub type Parameter = (&'static str, &'static str);

/// The status and code of an error that is not a [`Refusal`].
pub(super) type Code = (u16, &'static str);

/// Registers a type's schema and returns a reference to it.
pub(super) type Shape = fn(&mut Schemas) -> Ref;

/// The named schemas that the OpenAPI document refers to.
#[derive(Default)]
pub struct Schemas(pub BTreeMap<String, RefOr<Schema>>);

impl Schemas {
    /// Adds a type with everything it refers to.
    pub fn add<T: ToSchema>(&mut self) -> Ref {
        let mut inner = Vec::new();
        T::schemas(&mut inner);
        self.0.extend(inner);
        let name = T::name().into_owned();
        self.0.insert(name.clone(), T::schema());
        Ref::from_schema_name(name)
    }
}

pub(super) const fn get(path: &'static str, name: &'static str, summary: &'static str) -> Description {
    Description {
        method: const { &Method::GET },
        path,
        name,
        summary,
        notes: &[],
        access: Access::Token,
        query: &[],
        headers: &[],
        body: None,
        answer: Answer::Text(""),
        is_cancel: false,
        body_bytes_max: None,
        refusals: &[],
        errors: &[],
        status: 200,
        media: "text/plain",
    }
}

pub(super) const fn post(path: &'static str, name: &'static str, summary: &'static str) -> Description {
    Description { method: const { &Method::POST }, ..get(path, name, summary) }
}

pub(super) const fn put(path: &'static str, name: &'static str, summary: &'static str) -> Description {
    Description { method: const { &Method::PUT }, ..get(path, name, summary) }
}

pub(super) const fn delete(path: &'static str, name: &'static str, summary: &'static str) -> Description {
    Description { method: const { &Method::DELETE }, ..get(path, name, summary) }
}

impl Description {
    pub(super) const fn operator(self) -> Self {
        Self { access: Access::Operator, ..self }
    }

    pub(super) const fn public(self) -> Self {
        Self { access: Access::Public, ..self }
    }

    pub(super) const fn notes(self, notes: &'static [&'static str]) -> Self {
        Self { notes, ..self }
    }

    pub(super) const fn query(self, query: &'static [Parameter]) -> Self {
        Self { query, ..self }
    }

    pub(super) const fn headers(self, headers: &'static [Parameter]) -> Self {
        Self { headers, ..self }
    }

    pub(super) const fn cancels(self) -> Self {
        Self { is_cancel: true, ..self }
    }

    /// Replaces the [usual limit](super::Route::body_limit).
    pub(super) const fn body_bytes_max(self, bytes: usize) -> Self {
        Self { body_bytes_max: Some(bytes), ..self }
    }

    /// The status of a JSON answer, instead of 200.
    pub(super) const fn status(self, status: u16) -> Self {
        Self { status, ..self }
    }

    /// The media type of a [`Raw`](super::Raw) answer.
    pub(super) const fn media(self, media: &'static str) -> Self {
        Self { media, ..self }
    }

    /// The refusals that can be errors, in groups. Those that a batch reports inside a success are not among them.
    pub(super) const fn refusals(self, refusals: &'static [&'static [Refusal]]) -> Self {
        Self { refusals, ..self }
    }

    /// The other errors, besides those of parsing, authentication and limits.
    pub(super) const fn errors(self, errors: &'static [Code]) -> Self {
        Self { errors, ..self }
    }
}
