//! Cross-origin requests.

use super::{
    Served,
    headers::ask_with,
    raw::{Answer, send},
    served,
};
use crate::{config::origins::Origins, protocol::endpoints::ROUTES};

const APP: &str = "https://app.example";
const ALLOW_ORIGIN: &str = "access-control-allow-origin";

async fn allowing(origins: &str) -> Served {
    let served = served().await;
    served.api.allow_origins(Origins::parse(origins).unwrap());
    served
}

async fn preflight(served: &Served, origin: &str) -> Answer {
    let headers = format!("host: x\r\norigin: {origin}\r\naccess-control-request-method: POST");
    send(served.address, format!("OPTIONS /v1/markets HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes()).await
}

#[tokio::test]
async fn a_preflight_needs_no_token_and_allows_every_route() {
    for setting in [APP, "*"] {
        let answer = preflight(&allowing(setting).await, APP).await;
        assert_eq!((answer.status, answer.header(ALLOW_ORIGIN)), (204, Some(setting)));
        let allows = |kind, name| answer.header(&format!("access-control-allow-{kind}")).unwrap().contains(name);
        for route in ROUTES.iter() {
            assert!(allows("methods", route.method.as_str()), "{}", route.name);
            assert!(route.headers.iter().all(|(name, _)| allows("headers", name)), "{}", route.name);
        }
        assert!(allows("headers", "Cache-Control") && allows("headers", "X-Requested-With"));
        assert!(allows("headers", "Authorization") && !answer.head.contains("credentials"));
    }
}

#[tokio::test]
async fn results_errors_and_streams_are_readable_by_an_allowed_origin() {
    let served = allowing(APP).await;
    for (path, status) in [("/v1/markets", 200), ("/nothing", 404), ("/v1/markets/100001024/feed", 200)] {
        let answer = ask_with(&served, &format!("Origin: {APP}"), "GET", path, "").await;
        assert_eq!((answer.status, answer.header(ALLOW_ORIGIN)), (status, Some(APP)));
        assert_eq!(answer.header("vary"), Some("Origin"));
        assert!(answer.header("access-control-expose-headers").unwrap().contains("Stakehold-Cursor"));
    }
}

#[tokio::test]
async fn other_origins_get_no_permission() {
    let served = allowing(APP).await;
    for origin in ["http://app.example", "https://app.example:8443", "https://app.example.test", "null"] {
        let refused = preflight(&served, origin).await;
        assert!(refused.status == 403 && refused.message().contains("`cors_origins`"), "{origin}");
        for answer in [refused, ask_with(&served, &format!("Origin: {origin}"), "GET", "/livez", "").await] {
            assert_eq!((answer.header(ALLOW_ORIGIN), answer.header("vary")), (None, Some("Origin")), "{origin}");
        }
    }
}

#[tokio::test]
async fn without_origins_cors_is_off() {
    let answer = preflight(&allowing("").await, APP).await;
    assert_eq!((answer.status, answer.header(ALLOW_ORIGIN), answer.header("vary")), (405, None, None));
}
