//! The console's files are embedded, self-contained and served with the right headers.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use super::{
    headers::ask_with,
    raw::{request, send},
    served,
};
use crate::frontend::http::console::files::FILES;

#[test]
fn every_file_is_embedded_within_the_budget() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("console");
    let files = walkdir::WalkDir::new(&root).into_iter().flatten().filter(|entry| entry.file_type().is_file());
    let paths = files.map(|entry| entry.path().strip_prefix(&root).unwrap().display().to_string());
    let is_tooling = |path: &str| path.starts_with('.') || path == "jsconfig.json" || path.ends_with(".d.ts");
    let on_disk: BTreeSet<_> = paths.filter(|path| !is_tooling(path)).collect();
    let embedded: BTreeSet<_> = FILES.iter().map(|(path, _)| path.to_string()).collect();
    assert_eq!(&on_disk ^ &embedded, BTreeSet::new(), "console/files.rs differs from the directory");
    let bytes: usize = FILES.iter().map(|(_, bytes)| bytes.len()).sum();
    assert!(bytes <= 500_000, "the console has {bytes} bytes");
}

/// The paths that a file imports or links to, if it is served at `url`.
fn references(url: &str, text: &str) -> Vec<String> {
    let openers: &[&str] = match url.rsplit('.').next() {
        Some("js") => &[" from '", " from \"", "import '", "import \"", "import('", "import(\""],
        Some("css") => &["url(", "@import '", "@import \""],
        _ => &["src=\"", "href=\"", "src='", "href='"],
    };
    // JSDoc imports types, which a browser does not load.
    let code: String = text.split("/**").map(|part| part.split_once("*/").map_or(part, |(_, code)| code)).collect();
    let rests = openers.iter().flat_map(|opener| code.split(*opener).skip(1));
    let targets = rests.filter_map(|rest| rest.trim_start_matches(['"', '\'']).split(['"', '\'', ')', '#']).next());
    // A sentence can also end in "from".
    let targets = targets.filter(|target| !target.is_empty() && !target.starts_with([' ', ',']));
    targets.map(|target| resolve(url, target)).collect()
}

fn resolve(url: &str, target: &str) -> String {
    assert!(!target.contains(':') && !target.starts_with("//"), "{url} names another origin: {target}");
    let directory = url.rsplit_once('/').unwrap().0;
    match target.strip_prefix("../") {
        Some(rest) => resolve(directory, rest),
        None if target.starts_with('/') => target.into(),
        None => format!("{directory}/{}", target.trim_start_matches("./")),
    }
}

#[test]
fn references_are_found_and_resolved() {
    let script = "/** @type {import('./t')} */ import { a } from '../a.js';\nimport(\"./b.js\");";
    assert_eq!(references("/c/d/e.js", script), ["/c/a.js", "/c/d/b.js"]);
    assert_eq!(references("/docs", r##"<a href="#x"><img src="a.svg"><a href="/c/#y">"##), ["/a.svg", "/c/"]);
    assert!(std::panic::catch_unwind(|| references("/a.css", "url('//example.org/a')")).is_err());
}

#[tokio::test]
async fn every_file_and_all_that_it_names_is_served_without_a_token() {
    let served = served().await;
    let get = async |path: &str| send(served.address, &request("GET", path, None, "")).await;
    let aliases = [("/console/", "index.html"), ("/docs", "docs.html"), ("/docs/", "docs.html")];
    let urls = FILES.iter().map(|(path, _)| (format!("/console/{path}"), *path));
    for (url, file) in urls.chain(aliases.map(|(url, file)| (url.into(), file))) {
        let answer = get(&url).await;
        assert!(answer.status == 200 && FILES.contains(&(file, answer.body.as_bytes())), "{url}");
        let (kind, media) = (file.rsplit('.').next().unwrap(), answer.header("content-type").unwrap());
        assert!(media.contains(&kind.replace("js", "javascript")) && media.ends_with("; charset=utf-8"), "{url}");
        assert!(answer.header("content-security-policy").unwrap().starts_with("default-src 'self'; "));
        let others = ["x-content-type-options", "referrer-policy", "cache-control"].map(|name| answer.header(name));
        assert_eq!(others, ["nosniff", "no-referrer", "no-cache"].map(Some));
        for target in references(&url, &answer.body) {
            assert!(get(&target).await.status < 400, "{url} names {target}");
        }
    }
}

#[tokio::test]
async fn the_table_of_rights_has_those_that_the_console_asks_about() {
    let served = served().await;
    let answer = send(served.address, &request("GET", "/console/rights.json", None, "")).await;
    let table: BTreeMap<&str, Vec<&str>> = serde_json::from_str(&answer.body).unwrap();
    let texts = FILES.iter().map(|(_, bytes)| str::from_utf8(bytes).unwrap());
    let rests = texts.flat_map(|text| text.split("may(\"").skip(1).chain(text.split("right: \"").skip(1)));
    let asked: BTreeSet<&str> = rests.filter_map(|rest| rest.split('"').next()).collect();
    assert_eq!(asked, table.keys().copied().collect());
    assert_eq!(table["audit"], ["operator", "payments", "risk", "auditor"]);
    assert_eq!(table["protect"], ["operator", "account", "support", "risk"]);
    assert_eq!(table["manageStaff"], ["operator", "admin"]);
}

#[tokio::test]
async fn only_an_unchanged_file_gets_304() {
    let served = served().await;
    let get = async |path, tags: &str| ask_with(&served, &format!("if-none-match: {tags}"), "GET", path, "").await;
    let first = get("/console/", "\"old\"").await;
    let etag = first.header("etag").unwrap();
    for tags in [etag, &format!("\"old\", W/{etag}"), "*"] {
        let again = get("/console/", tags).await;
        assert_eq!((again.status, again.header("etag"), again.body.as_str()), (304, Some(etag), ""));
    }
    assert_eq!((first.status, get("/docs", etag).await.status), (200, 200));
}

#[tokio::test]
async fn other_requests_are_redirected_or_refused_and_counted() {
    let served = served().await;
    let ask = async |method, path| send(served.address, &request(method, path, None, "")).await;
    for path in ["/", "/console"] {
        let answer = ask("GET", path).await;
        assert_eq!((answer.status, answer.header("location")), (302, Some("/console/")));
    }
    for path in ["/console/none.js", "/console/jsconfig.json", "/console/../Cargo.toml"] {
        assert_eq!(ask("GET", path).await.code(), "NOT_FOUND");
    }
    let post = ask("POST", "/console/").await;
    assert_eq!((post.status, post.header("allow")), (405, Some("GET, HEAD")));
    assert!(ask("GET", "/metrics").await.body.contains(r#"requests_total{route="console",status="3xx"} 2"#));
}
