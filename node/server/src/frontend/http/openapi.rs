//! Generates the OpenAPI 3.1 document from the endpoints and the schemas of the JSON types.

use std::{collections::BTreeMap, sync::LazyLock};

use bytes::Bytes;
use hyper::Method;
use serde_json::value::{RawValue, to_raw_value};
use utoipa::openapi::{
    ComponentsBuilder, ContentBuilder, Header, HeaderBuilder, InfoBuilder, KnownFormat, LicenseBuilder, OpenApi,
    OpenApiBuilder, Ref, RefOr, Required, ResponseBuilder, SchemaFormat,
    extensions::ExtensionsBuilder,
    path::{OperationBuilder, Parameter, ParameterBuilder, ParameterIn},
    request_body::RequestBodyBuilder,
    schema::{Object, ObjectBuilder, OneOfBuilder, Schema, SchemaType, Type},
    security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme},
};

use super::request_id::{GIVEN_MAX, REQUEST_ID};
use crate::protocol::{
    endpoints::{
        Access, Act, Answer, ME, ROUTES, Route, Schemas, Special, admin,
        query::{self, Kind},
    },
    json::{ErrorBody, TrimmedBody, named, time::BOUND_FORMS},
    rule_texts::REFERENCE_SCOPE,
};

const DESCRIPTION: &str = "Amounts are integers in minor units (1000 is 10.00), prices are decimal odds in \
    hundredths (350 is 3.50), times are milliseconds since the Unix epoch. Calls that move money take a `reference`: \
    the same reference gives the first call's answer again, however often it is sent and through whichever node, \
    until its market is final; from then on orders there are refused with `MARKET_FINAL`.";

const SPELLINGS: &str = "In a request, `null` for an optional field is the same as leaving it out, a time may be \
    RFC 3339 text, and a path may end in a slash. Every `GET` route also answers `HEAD`.";

/// The [`document`] as it is served. Each operation becomes text at once: together their models take 25 MB, which
/// would stay resident.
pub(super) static JSON: LazyLock<Bytes> = LazyLock::new(|| {
    let mut paths: BTreeMap<&str, BTreeMap<String, Box<RawValue>>> = BTreeMap::new();
    let rest = without_paths(|route, operation| {
        let text = to_raw_value(&operation.build()).expect("plain data");
        paths.entry(route.path).or_default().insert(route.method.as_str().to_lowercase(), text);
    });
    let paths = format!(r#""paths":{}"#, serde_json::to_string(&paths).expect("plain data"));
    rest.to_json().expect("plain data").replacen(r#""paths":{}"#, &paths, 1).into()
});

/// The rest of the document, after `take` has got each operation.
fn without_paths(mut take: impl FnMut(&Route, OperationBuilder)) -> OpenApi {
    let mut schemas = Schemas::default();
    let error = schemas.add::<ErrorBody>();
    ROUTES.iter().for_each(|route| take(route, operation(route, &mut schemas, &error)));
    let mut components =
        ComponentsBuilder::new().security_scheme("token", SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer)));
    components = components.parameter(REQUEST_ID.as_str(), request_id()).header(REQUEST_ID.as_str(), response_id());
    for (name, schema) in schemas.0 {
        components = components.schema(name, schema);
    }
    let info = InfoBuilder::new()
        .title("Stakehold")
        .version(env!("CARGO_PKG_VERSION"))
        .description(Some([DESCRIPTION, REFERENCE_SCOPE, SPELLINGS].join("\n\n")))
        .license(Some(LicenseBuilder::new().name("MIT OR Apache-2.0").build()))
        .build();
    OpenApiBuilder::new().info(info).components(Some(components.build())).build()
}

fn operation(route: &Route, schemas: &mut Schemas, error: &Ref) -> OperationBuilder {
    let mut operation = OperationBuilder::new().operation_id(Some(route.name)).summary(Some(route.summary));
    operation = operation.tag(tag(route.path)).description(description(route));
    for name in route.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}')) {
        operation = operation.parameter(path_parameter(name, route.access));
    }
    for (name, about) in route.query {
        let parameter = query_parameter(name);
        operation = operation.parameter(parameter.description(Some(*about)));
    }
    for (name, about) in route.headers {
        let parameter = number(name, ParameterIn::Header, Required::False);
        operation = operation.parameter(parameter.description(Some(*about)));
    }
    operation = operation.parameter_ref(Ref::new(format!("#/components/parameters/{REQUEST_ID}")));
    if route.access == Access::Operator {
        operation = operation.extensions(Some(ExtensionsBuilder::new().add("x-operator", true).build()));
    }
    if route.access == Access::Operator && route.method != Method::GET {
        operation = operation.parameter(reason());
    }
    if let Some(body) = route.body {
        let shape = body(schemas);
        // That body's reference is the withdrawal's, and not the call's.
        if route.name != admin::DISMISS_LOST_WITHDRAWAL.description.name
            && object(schemas, &shape).is_some_and(|body| body.properties.contains_key("reference"))
        {
            operation = operation.parameter(idempotency_key(schemas));
        }
        // No body counts as an empty object.
        let needs_fields = object(schemas, &shape).is_some_and(|body| !body.required.is_empty());
        let needed = if needs_fields { Required::True } else { Required::False };
        let content = ContentBuilder::new().schema(Some(shape)).build();
        let body = RequestBodyBuilder::new().required(Some(needed)).content("application/json", content);
        operation = operation.request_body(Some(body.build()));
    }
    let (status, content, media) = match route.answer {
        Answer::Json(status, shape) => (status, ContentBuilder::new().schema(Some(shape(schemas))), "application/json"),
        Answer::Events(shape) => (200, ContentBuilder::new().schema(Some(shape(schemas))), "text/event-stream"),
        Answer::Text(media) => (200, ContentBuilder::new(), media),
    };
    let named = |response: ResponseBuilder| {
        response.header_ref(REQUEST_ID.as_str(), Ref::new(format!("#/components/headers/{REQUEST_ID}"))).build()
    };
    let mut success = ResponseBuilder::new().description("Success").content(media, content.build());
    if matches!(route.act, Act::Special(Special::Metrics)) {
        success = success.content("text/plain", ContentBuilder::new().build());
    }
    operation = operation.response(status.to_string(), named(success));
    let content = ContentBuilder::new().schema(Some(error.clone())).build();
    let failure = |about: &str| ResponseBuilder::new().description(about).content("application/json", content.clone());
    for (status, codes) in route.error_codes() {
        let codes = Vec::from_iter(codes);
        let about = format!("Error codes: `{}`.", codes.join("`, `"));
        let response = if status == 503 && matches!(route.act, Act::Special(Special::Live | Special::Ready)) {
            failure(&format!("A failed probe gives its cause as text. {about}"))
                .content("text/plain", ContentBuilder::new().build())
        } else if status == 410 {
            let trimmed = ContentBuilder::new().schema(Some(schemas.add::<TrimmedBody>())).build();
            failure(&about).content("application/json", trimmed)
        } else {
            failure(&about)
        };
        let response = response.extensions(Some([("x-error-codes", codes)].into_iter().collect()));
        operation = operation.response(status.to_string(), named(response));
    }
    operation = operation.response("default", named(failure("Error")));
    let scopes: [&str; 0] = [];
    match route.access {
        Access::Public => operation,
        Access::Token | Access::Operator => operation.security(SecurityRequirement::new("token", scopes)),
    }
}

/// The schema that `named` refers to, if it is an object's.
fn object<'a>(schemas: &'a Schemas, named: &Ref) -> Option<&'a Object> {
    match schemas.0.get(named.ref_location.rsplit('/').next()?)? {
        RefOr::T(Schema::Object(object)) => Some(object),
        _ => None,
    }
}

fn description(route: &Route) -> Option<String> {
    let mut paragraphs = route.notes.to_vec();
    if route.access == Access::Operator {
        paragraphs.push("Needs the operator's token, or staff whose role allows it.");
    }
    (!paragraphs.is_empty()).then(|| paragraphs.join("\n\n"))
}

fn reason() -> ParameterBuilder {
    let about = "Why, for the record of acts: up to 200 characters, in UTF-8 or percent-encoded. It is kept for good.";
    let parameter = ParameterBuilder::new().name("Stakehold-Reason").parameter_in(ParameterIn::Header);
    parameter.required(Required::False).description(Some(about)).schema(Some(typed(Type::String)))
}

fn idempotency_key(schemas: &mut Schemas) -> ParameterBuilder {
    let about = "The call's reference, bare or in double quotes. A different `reference` in the body is an error.";
    ParameterBuilder::new()
        .name("Idempotency-Key")
        .parameter_in(ParameterIn::Header)
        .required(Required::False)
        .description(Some(about))
        .schema(Some(schemas.add::<named::Reference>()))
}

/// The route's tag, by which documentation viewers and generated clients group operations.
fn tag(path: &str) -> &'static str {
    // `orders` comes first because order paths also contain `markets`.
    let by_name = ["orders", "markets", "accounts", "catalogue", "staff"].into_iter().find(|tag| path.contains(tag));
    by_name.unwrap_or(match path.split('/').nth(2) {
        Some("login" | "logout" | "me" | "registrations" | "site") => "login",
        Some("identities" | "account-lookups") => "accounts",
        Some("policy" | "approvals" | "acts" | "service-keys" | "feed-heartbeat") => "staff",
        Some("matches" | "corrections" | "correction-previews") => "markets",
        Some("log") => "log",
        _ => "cluster",
    })
}

fn typed(kind: Type) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(kind)
}

fn integer(name: &str) -> ObjectBuilder {
    let least = i32::from(matches!(name, "limit" | "depth"));
    typed(Type::Integer).minimum(Some(least)).format(Some(SchemaFormat::KnownFormat(KnownFormat::Int64)))
}

fn integer_or(name: &str, other: ObjectBuilder) -> Schema {
    Schema::OneOf(OneOfBuilder::new().item(integer(name)).item(other).build())
}

fn number(name: &str, place: ParameterIn, required: Required) -> ParameterBuilder {
    ParameterBuilder::new().name(name).parameter_in(place).required(required).schema(Some(integer(name)))
}

fn path_parameter(name: &str, access: Access) -> ParameterBuilder {
    let parameter = number(name, ParameterIn::Path, Required::True);
    let about = match name {
        "account" if access != Access::Operator => "An account's number, or `me` for the token's account.",
        "staff" => "The number of a member of staff, or `me` for the caller.",
        "tile" => {
            let about = "The tile's number, also in the form `x001/067`. Append `.p/WIDTH` for a partial tile.";
            return parameter.description(Some(about));
        }
        _ => return parameter,
    };
    let schema = integer_or(name, typed(Type::String).enum_values(Some([ME])));
    parameter.schema(Some(schema)).description(Some(about))
}

fn query_parameter(name: &str) -> ParameterBuilder {
    let parameter = number(name, ParameterIn::Query, Required::False);
    match Kind::of(name) {
        Kind::Integer => parameter,
        // `open` was released as an integer.
        Kind::Flag if name == "open" => parameter.schema(Some(integer_or(name, typed(Type::Boolean)))),
        Kind::Flag => parameter.schema(Some(typed(Type::Boolean))),
        Kind::Time => parameter.schema(Some(integer_or(name, typed(Type::String).description(Some(BOUND_FORMS))))),
        Kind::Text | Kind::List => parameter.schema(Some(typed(Type::String).max_length(Some(query::bytes_max(name))))),
    }
}

/// The `X-Request-Id` request header.
fn request_id() -> Parameter {
    let text = ObjectBuilder::new().schema_type(SchemaType::Type(Type::String));
    let about = format!(
        "A request id of at most {GIVEN_MAX} visible ASCII characters. The server generates one if it is missing \
        or invalid. An id of 16 hex digits appears unchanged in the server's log."
    );
    ParameterBuilder::new()
        .name(REQUEST_ID.as_str())
        .parameter_in(ParameterIn::Header)
        .required(Required::False)
        .description(Some(about))
        .schema(Some(text))
        .build()
}

/// The `X-Request-Id` response header.
fn response_id() -> Header {
    let text = ObjectBuilder::new().schema_type(SchemaType::Type(Type::String));
    let about = "The request's id. Quote it when reporting a problem.";
    HeaderBuilder::new().schema(Some(text)).description(Some(about)).build()
}
