//! Finds a request's route among the [`ROUTES`].

use hyper::Method;

use crate::protocol::{
    endpoints::{ME, ROUTES, STAFF_ME},
    log::tree::TilePath,
};

/// The result of a route lookup.
#[derive(Debug)]
pub enum Found {
    /// The route's index in [`ROUTES`], and the path parameters.
    Route(usize, Vec<(&'static str, u64)>),
    /// The path exists, with these methods.
    OtherMethods(Vec<&'static Method>),
    /// Name and text of a path parameter that is not a number.
    NotANumber(&'static str, String),
    Nothing,
}

/// `HEAD` finds the route of `GET`, and a trailing slash is ignored.
pub fn find(method: &Method, path: &str) -> Found {
    let method = if method == Method::HEAD { &Method::GET } else { method };
    let path = path.strip_suffix('/').unwrap_or(path);
    let mut methods = Vec::new();
    let mut not_a_number = None;
    for (at, route) in ROUTES.iter().enumerate() {
        match matches(route.path, path) {
            Match::Yes(values) if route.method == method => return Found::Route(at, values),
            Match::Yes(_) => methods.push(route.method),
            Match::NotANumber(name, text) => not_a_number = Some((name, text)),
            Match::No => {}
        }
    }
    match (methods.is_empty(), not_a_number) {
        (false, _) => Found::OtherMethods(methods),
        (true, Some((name, text))) => Found::NotANumber(name, text),
        (true, None) => Found::Nothing,
    }
}

enum Match {
    Yes(Vec<(&'static str, u64)>),
    NotANumber(&'static str, String),
    No,
}

fn matches(template: &'static str, path: &str) -> Match {
    // The last two bytes rule out most routes without splitting the path.
    if !template.ends_with('}') && template.as_bytes().last_chunk::<2>() != path.as_bytes().last_chunk() {
        return Match::No;
    }
    let (mut wanted, mut given) = (template.split('/'), path.split('/'));
    let mut values = Vec::new();
    let mut not_a_number = None;
    loop {
        match (wanted.next(), given.next()) {
            (None, None) => break,
            (Some("{tile}"), Some(first)) => {
                let rest = Vec::from_iter([first].into_iter().chain(given)).join("/");
                let Some(TilePath { number, width }) = TilePath::parse(&rest) else { return Match::No };
                values.extend([("tile", number), ("width", width)]);
                break;
            }
            (Some(wanted), Some(given)) => match wanted.strip_prefix('{').and_then(|w| w.strip_suffix('}')) {
                Some(name) => match given.parse() {
                    Ok(value) => values.push((name, value)),
                    Err(_) if name == "account" && given.eq_ignore_ascii_case(ME) => values.push((ME, 0)),
                    Err(_) if name == "staff" && given.eq_ignore_ascii_case(ME) => values.push((STAFF_ME, 0)),
                    Err(_) => not_a_number = Some((name, given)),
                },
                None if wanted == given => {}
                None => return Match::No,
            },
            _ => return Match::No,
        }
    }
    match not_a_number {
        Some((name, given)) => Match::NotANumber(name, given.chars().take(40).collect()),
        None => Match::Yes(values),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_is_found_by_its_own_path_and_only_once() {
        for (at, route) in ROUTES.iter().enumerate() {
            let path = crate::frontend::http::tests::sample_path(route);
            assert!(matches!(find(route.method, &path), Found::Route(found, _) if found == at), "{path}");
        }
    }

    #[test]
    fn a_failed_lookup_gives_its_cause() {
        assert!(matches!(find(&Method::GET, "/"), Found::Nothing));
        assert!(matches!(find(&Method::GET, "/v1/markets/1/books"), Found::Nothing));
        assert!(matches!(find(&Method::PATCH, "/v1/markets"), Found::OtherMethods(m) if m.len() == 2));
        assert!(matches!(find(&Method::GET, "/v1/markets/x/book"), Found::NotANumber("market", t) if t == "x"));
        assert!(matches!(find(&Method::GET, "/v1/markets/-1"), Found::NotANumber(..)));
    }
}
