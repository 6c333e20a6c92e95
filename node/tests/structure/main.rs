//! Enforces the architecture on the sources: the seam, the purity of the domain, the layers inside the crates and the
//! dependencies between them.
//!
//! This file states the rules. `source` parses the crates, `rules` checks them, and `cases` tests the checker.

mod cases;
mod rules;
mod source;

use std::{fs, path::PathBuf, sync::LazyLock};

use self::{
    rules::{Ban, Layers, check_dependencies},
    source::{Module, load, workspace},
};

const BELOW_THE_NODE: &[&str] = &["raft/src", "actors/src"];

const BANS: &[Ban] = &[
    Ban {
        names: &[
            "std::time::Instant",
            "SystemTime",
            "std::fs",
            "tokio::fs",
            "tokio::net",
            "std::thread",
            "spawn_blocking",
            "rand::rng",
        ],
        within: BELOW_THE_NODE,
        except: &["raft/src/disk/real"],
        why: "go through raft/src/seam.rs",
    },
    Ban {
        names: &["HashMap", "HashSet"],
        within: BELOW_THE_NODE,
        except: &[],
        why: "iteration order must be deterministic, so use an ordered map",
    },
    Ban {
        names: &[
            "tokio::time::sleep",
            "tokio::time::sleep_until",
            "tokio::time::timeout",
            "tokio::time::timeout_at",
            "tokio::time::interval",
            "tokio::time::interval_at",
            "tokio::time::Sleep",
            "tokio::time::Timeout",
        ],
        within: BELOW_THE_NODE,
        except: &["raft/src/timer.rs", "raft/src/disk/real"],
        why: "use raft/src/timer.rs, so that the simulator sees the timer",
    },
    Ban {
        names: &["tokio", "ractor", "futures", "async", "await", "std::time", "f32", "f64", "tracing"],
        within: &["actors/src/domain"],
        except: &[],
        why: "the domain decides money, so it has no runtime, clock or float",
    },
    Ban {
        names: &["crate::domain::past::format"],
        within: &["actors/src/domain"],
        except: &["actors/src/domain/past"],
        why: "only `past` compares formats, so ask the cell's rules",
    },
    Ban {
        names: &["openraft", "openraft_rt", "openraft_rt_tokio"],
        within: &["raft/src", "actors/src", "node/", "sim/src"],
        except: &["raft/src/consensus"],
        why: "openraft's types stay in the consensus module",
    },
    Ban {
        names: &["quinn", "axum", "hyper", "rustls", "clap"],
        within: BELOW_THE_NODE,
        except: &[],
        why: "transports and front ends live in node/",
    },
    Ban {
        names: &["stakehold_common::client"],
        within: &["node/server/src"],
        except: &[],
        why: "nodes reach each other over the mesh",
    },
];

/// Each parent module's documentation describes its layers. Change both together.
const LAYERS: &[Layers] = &[
    Layers {
        within: "node/common/src",
        parent: "crate",
        rows: &[&["client", "fake_books"], &["protocol"], &["forecast"], &["identity"], &["config"], &["auth", "sys"]],
    },
    Layers {
        within: "node/server/src",
        parent: "crate",
        rows: &[&["server"], &["frontend"], &["config", "forecast", "identity", "protocol", "sys"]],
    },
    Layers {
        within: "node/server/src",
        parent: "crate::frontend",
        rows: &[&["wiring"], &["exchange_api"], &["http", "quic"], &["service"]],
    },
    Layers { within: "actors/src", parent: "crate", rows: &[&["shell"], &["api"], &["domain"]] },
    Layers {
        within: "actors/src",
        parent: "crate::domain",
        rows: &[
            &["cell"],
            &["past"],
            &["oversight"],
            &["state"],
            &["command", "records"],
            &["corrections"],
            &["lifecycle"],
            &["sportsbook", "payments"],
            &["staff"],
            &["customers"],
            &["base"],
            &["markets"],
            &["matches"],
            &["archive"],
            &["market", "wallet"],
            &["listing"],
            &["reads"],
            &["acts", "deadlines"],
            &["retries"],
            &["ordering"],
            &["trading", "ledger"],
            &["containers"],
            &["types", "rules"],
        ],
    },
    Layers {
        within: "actors/src",
        parent: "crate::shell",
        rows: &[
            &["kernel", "payments"],
            &["exchange"],
            &["attach", "recovery"],
            &["voting"],
            &["auth", "query", "audit", "feed", "journal", "status", "sportsbook"],
            &["leader"],
            &["router"],
            &["replica"],
            &["failure", "limits", "trace", "work", "bet_delay"],
            &["settings", "prices"],
        ],
    },
];

/// Each crate's directory, and the workspace packages that it may depend on.
const CRATES: [(&str, &[&str]); 7] = [
    ("raft", &[]),
    ("actors", &["stakehold-raft"]),
    ("node/common", &["stakehold-raft", "stakehold-actors"]),
    ("node/server", &["stakehold-raft", "stakehold-actors", "stakehold-common"]),
    ("node/tools", &["stakehold-raft", "stakehold-actors", "stakehold-common"]),
    ("node", &["stakehold-raft", "stakehold-actors", "stakehold-common", "stakehold-server", "stakehold-tools"]),
    ("sim", &["stakehold-raft", "stakehold-actors", "stakehold-common"]),
];

/// The modules of all libraries and binaries, without their tests.
static PRODUCTION: LazyLock<Vec<Module>> = LazyLock::new(|| {
    let roots = CRATES.iter().flat_map(|(krate, _)| crate_roots(krate));
    roots.flat_map(load).collect()
});

/// The root files of a package's library and its binary.
fn crate_roots(krate: &str) -> Vec<PathBuf> {
    let mut roots = Vec::from(["src/lib.rs", "src/main.rs"].map(|root| PathBuf::from(krate).join(root)));
    roots.retain(|root| workspace().join(root).exists());
    assert!(!roots.is_empty(), "no sources in {krate}");
    roots
}

#[track_caller]
fn assert_none(violations: impl IntoIterator<Item = String>) {
    let violations: Vec<String> = violations.into_iter().collect();
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

#[test]
fn no_module_uses_a_banned_name() {
    assert_none(BANS.iter().flat_map(|ban| ban.check(&PRODUCTION)));
}

#[test]
fn modules_import_only_from_lower_layers() {
    assert_none(LAYERS.iter().flat_map(|layers| layers.check(&PRODUCTION)));
}

/// A rule that is a method of one of these could touch every subject, so it belongs to its own subject's state.
#[test]
fn the_cell_only_dispatches() {
    let is_whole = |name: &str| ["Cell", "Subjects"].contains(&name);
    let domain = PRODUCTION.iter().filter(|module| module.file.starts_with("actors/src/domain"));
    let counts = domain.map(|module| module.methods.iter().filter(|owner| is_whole(owner)).count());
    let counts: Vec<usize> = counts.filter(|count| *count > 0).collect();
    let (methods, files) = (counts.iter().sum::<usize>(), counts.len());
    assert!((1..=150).contains(&methods) && files <= 20, "the cell has {methods} methods in {files} files");
}

/// A rule whose subject has moved would pass without checking anything.
#[test]
fn the_rules_name_existing_modules() {
    for directory in BANS.iter().flat_map(|ban| ban.within) {
        assert!(PRODUCTION.iter().any(|module| module.file.starts_with(directory)), "no sources in {directory}");
    }
    for Layers { within, parent, rows } in LAYERS {
        for path in rows.concat().iter().map(|child| format!("{parent}::{child}")) {
            // A crate's root imports the modules of the packages below it.
            let imports =
                |module: &Module| module.imports.iter().any(|import| format!("crate::{}", import.name) == path);
            let has = |module: &Module| module.path == path || (module.path == "crate" && imports(module));
            let exists = PRODUCTION.iter().any(|module| module.file.starts_with(within) && has(module));
            assert!(exists, "{within} has no module {path}");
        }
    }
}

#[test]
fn dependencies_point_one_way() {
    for (krate, allowed) in CRATES {
        let manifest = fs::read_to_string(workspace().join(krate).join("Cargo.toml")).unwrap();
        assert_none(check_dependencies(krate, &manifest, allowed));
    }
}

#[test]
fn the_top_level_has_only_the_expected_entries() {
    let expected = [
        "CHANGELOG.md",
        "Cargo.lock",
        "Cargo.toml",
        "LICENSE-APACHE",
        "LICENSE-MIT",
        "README.md",
        "actors",
        "docker",
        "docs",
        "node",
        "raft",
        "sim",
    ];
    let mut found: Vec<String> = fs::read_dir(workspace())
        .unwrap()
        .map(|e| e.unwrap().file_name().into_string().unwrap())
        .filter(|n| !n.starts_with('.') && n != "target" && n != "stakehold-data" && n != "sim-failures")
        .collect();
    found.sort();
    assert_eq!(found, expected);
}
