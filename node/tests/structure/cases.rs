//! Tests of the checker: each rule rejects a violation and accepts similar, legal code.

use super::*;

fn parse(file: &str, text: &str) -> Vec<Module> {
    source::parse(file.as_ref(), text)
}

/// Whether `statements`, as a function's body, mention `name`.
fn mentions(statements: &str, name: &str) -> bool {
    parse("lib.rs", &format!("fn f() {{ {statements} }}")).iter().any(|module| module.mentions(name))
}

#[test]
fn a_name_is_found_however_it_is_written() {
    for (code, name) in [
        ("std::fs::read(p)", "std::fs"),
        ("use ::std::fs;", "std::fs"),
        ("pub use std::{fs::{self, File}, io};", "std::fs"),
        ("use {std::{io, thread}, a::b};", "std::thread"),
        ("use std::fs as disk;", "std::fs"),
        ("use std as s; self::s::fs::read(p)", "std::fs"),
        ("use tokio::{self as t}; t::net::lookup_host(n)", "tokio::net"),
        ("use std::time::{self, Duration}; time::Instant::now()", "std::time::Instant"),
        ("use std as s; use s::time; time::Instant::now()", "std::time::Instant"),
        ("use std::time::*; Instant::now()", "std::time::Instant"),
        ("use std::collections::{BTreeMap, HashMap};", "HashMap"),
        ("let a: Vec<std::fs::File>;", "std::fs"),
        ("handle.spawn_blocking(work)", "spawn_blocking"),
        ("async fn a() {}", "async"),
        ("async {}", "async"),
        ("async || 1", "async"),
        ("a.await", "await"),
        ("#[derive(clap::Parser)] struct A;", "clap"),
        ("assert!(a as f64 > b)", "f64"),
        ("use tokio::time; select! { () = time::sleep(d) => {} }", "tokio::time::sleep"),
        ("m!(return ::std::fs::read(p))", "std::fs"),
        ("m!(A { b: ::std::fs::read(p) })", "std::fs"),
        ("m! { use std::{io, time as t}; t::Instant::now() }", "std::time::Instant"),
        ("macro_rules! m { () => { $crate::cli::run() } }", "crate::cli"),
        ("#[cfg(not(test))] use std::fs;", "std::fs"),
        ("#[cfg(any(test, unix))] use std::fs;", "std::fs"),
    ] {
        assert!(mentions(code, name), "{name} in {code}");
    }
}

#[test]
fn lookalikes_are_ignored() {
    for (code, name) in [
        ("my_tokio::net(); tokio::network()", "tokio::net"),
        ("use std::{fmt, io}; use crate::fs; use rustix::fs::Mode;", "std::fs"),
        ("use std::time; use tokio::time::Instant; time::Duration::ZERO", "std::time::Instant"),
        ("use std::time::*; tokio::time::Instant::now()", "std::time::Instant"),
        ("use rand::rngs::StdRng;", "rand::rng"),
        ("use time::time; time()", "std::time"),
        ("m!(std, fs, std: fs)", "std::fs"),
        ("/** f64 */ fn a() {} /* f64 */ m!(\"f64\", r#\"f64\"#)", "f64"),
    ] {
        assert!(!mentions(code, name), "{name} in {code}");
    }
}

#[test]
fn only_test_code_is_skipped() {
    for code in [
        "#[cfg(test)] mod skipped; kept()",
        "#[cfg(test)] mod tests { use skipped; } kept()",
        "#[cfg(all(unix, test))] use a::{b, skipped}; kept()",
        "#[test] fn a() { b(); skipped() } kept()",
        "impl A { #[cfg(test)] fn skipped() {} fn kept() {} }",
        "struct A { #[cfg(test)] skipped: u8, kept: u8 }",
        "A { #[cfg(test)] skipped: 1, kept: 2 }",
        "fn a(#[cfg(test)] skipped: u8) { kept() }",
        "match a { #[cfg(test)] 1 => skipped(), _ => kept() }",
        "#[cfg(test)] a.skipped(1, 2); kept()",
        "#[cfg(test)] m!(skipped); kept()",
    ] {
        assert!(mentions(code, "kept") && !mentions(code, "skipped"), "{code}");
    }
}

#[test]
fn each_ban_applies_only_to_its_files() {
    for (path, banned_in, allowed_in) in [
        ("std::fs", "raft/src/wal.rs", "raft/src/disk/real.rs"),
        ("rand::rng", "actors/src/shell/a.rs", "node/src/a.rs"),
        ("std::collections::HashSet", "raft/src/disk/real.rs", "node/src/a.rs"),
        ("tokio::time::sleep", "actors/src/shell/a.rs", "raft/src/timer.rs"),
        ("tracing::info", "actors/src/domain/a.rs", "actors/src/shell/a.rs"),
        ("openraft::Raft", "sim/src/a.rs", "raft/src/consensus/a.rs"),
        ("quinn::Endpoint", "raft/src/a.rs", "node/src/a.rs"),
    ] {
        let count = |file| BANS.iter().flat_map(|ban| ban.check(&parse(file, &format!("use {path};")))).count();
        assert_eq!((count(banned_in), count(allowed_in)), (1, 0), "{path}");
    }
}

#[test]
fn layers_allow_only_downward_imports() {
    for (krate, module, code, expected) in [
        ("node/common", "client", "use crate::{client::a, protocol, sys::files};", None),
        ("node/common", "sys::files", "use super::client; use self::config::A; pub(in crate::sys) struct B;", None),
        ("node/common", "sys", "#[cfg(test)] use crate::client;", None),
        ("node/common", "sys", "#[cfg(any(test, feature = \"test-util\"))] use crate::client;", None),
        ("node/common", "config", "use crate::protocol::frames::ALPN;", Some("higher layer")),
        ("node/common", "sys::files", "use self::super::super::config;", Some("higher layer")),
        ("node/common", "sys", "use crate as root; m!(root::client::run());", Some("higher layer")),
        ("node/common", "client", "use crate::fake_books;", Some("same layer")),
        ("node/common", "auth", "type A = super::sys::Target;", Some("same layer")),
        ("node/common", "client", "use crate::files;", Some("bypasses")),
        ("node/common", "client", "use crate::*;", Some("bypasses")),
        ("node/common", "unlisted", "", Some("no layer")),
        ("node/server", "frontend::http", "use super::service::Api; use crate::config;", None),
        ("node/server", "frontend::http", "use super::quic;", Some("same layer")),
        ("node/server", "frontend::quic", "use crate::frontend::http;", Some("same layer")),
        ("node/server", "frontend::service", "use super::http;", Some("higher layer")),
        ("node/server", "frontend::service", "use super::quic;", Some("higher layer")),
        ("node/server", "frontend::service", "use crate::server;", Some("higher layer")),
        ("node/server", "frontend::unlisted", "", Some("no layer")),
        ("actors", "shell", "pub use self::exchange::Exchange;", None),
        ("actors", "shell::leader", "use super::router; use crate::{api, domain};", None),
        ("actors", "shell::router", "use super::leader;", Some("higher layer")),
        ("actors", "shell::feed::hub", "use super::super::query;", Some("same layer")),
        ("actors", "shell::leader", "use crate::shell::Exchange;", Some("bypasses")),
        ("actors", "shell::leader", "use crate::shell; type A = shell::Exchange;", Some("bypasses")),
        ("actors", "shell::unlisted", "", Some("no layer")),
        ("actors", "domain::cell", "use crate::api::Request;", Some("higher layer")),
        ("actors", "domain", "use super::shell::Limits;", Some("higher layer")),
    ] {
        let text = module.rsplit("::").fold(code.to_owned(), |inner, name| format!("mod {name} {{ {inner} }}"));
        let modules = parse(&format!("{krate}/src/lib.rs"), &text);
        let found: Vec<String> = LAYERS.iter().flat_map(|layers| layers.check(&modules)).collect();
        let as_expected = expected.map_or(found.is_empty(), |why| found.len() == 1 && found[0].contains(why));
        assert!(as_expected, "{module}: {code}: {found:?}");
    }
}

#[test]
fn an_upward_dependency_is_found() {
    for (line, expected) in [("stakehold-raft.workspace = true", 0), ("stakehold = { path = \"../node\" }", 1)] {
        assert_eq!(check_dependencies("actors", line, &["stakehold-raft"]).len(), expected, "{line}");
    }
}
