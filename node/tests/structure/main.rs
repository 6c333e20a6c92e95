//! Enforces the architecture on the sources: the seam, the purity of the domain, the layers inside the crates and the
//! dependencies between them.
//!
//! This file states the rules. `source` parses the crates, `rules` and `surface` check them, and `cases` tests the
//! checker. `released` lists the public paths.

mod cases;
mod rules;
mod source;
mod surface;

/// Fails to compile if a public path disappears. When an item moves, re-export it and leave these lists as they are.
#[expect(unused_imports, reason = "resolving the imports is the test")]
mod released {
    mod actors;
    mod aliases;
    mod node;
    mod raft;
}

use std::{collections::BTreeSet, fs, path::PathBuf, sync::LazyLock};

use self::{
    rules::{Ban, Layers, check_aliases, check_dependencies, compat_aliases},
    source::{Module, Tests, load, workspace},
    surface::Crates,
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
        parent: "crate::shell",
        rows: &[
            &["kernel", "payments"],
            &["exchange"],
            &["attach", "recovery"],
            &["auth", "query", "audit", "feed", "journal", "status", "sportsbook"],
            &["leader"],
            &["router"],
            &["replica"],
            &["failure", "limits", "trace", "work", "bet_delay"],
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

/// Each library's name and directory, and for a released one the file that lists its public paths.
const LIBRARIES: [(&str, &str, Option<&str>); 7] = [
    ("stakehold_raft", "raft", Some("node/tests/structure/released/raft.rs")),
    ("stakehold_actors", "actors", Some("node/tests/structure/released/actors.rs")),
    ("stakehold_common", "node/common", None),
    ("stakehold_server", "node/server", None),
    ("stakehold_tools", "node/tools", None),
    ("stakehold", "node", Some("node/tests/structure/released/node.rs")),
    ("stakehold_sim", "sim", Some("sim/tests/simulator/public_paths.rs")),
];

/// The modules of all libraries and binaries, without their tests.
static PRODUCTION: LazyLock<Vec<Module>> = LazyLock::new(|| {
    let roots = CRATES.iter().flat_map(|(krate, _)| crate_roots(krate, &["src/bin"]));
    roots.flat_map(|root| load(root, Tests::Skip)).collect()
});

/// The root files of a package's library, its binary, and the targets that Cargo discovers in `directories`.
fn crate_roots(krate: &str, directories: &[&str]) -> Vec<PathBuf> {
    let package = workspace().join(krate);
    let entries = directories.iter().flat_map(|directory| fs::read_dir(package.join(directory))).flatten();
    let mut roots = vec![package.join("src/lib.rs"), package.join("src/main.rs")];
    for path in entries.map(|entry| entry.unwrap().path()) {
        roots.push(if path.is_dir() { path.join("main.rs") } else { path });
    }
    roots.retain(|root| root.exists() && root.extension().is_some_and(|extension| extension == "rs"));
    assert!(!roots.is_empty(), "no sources in {krate}");
    roots.iter().map(|root| root.strip_prefix(workspace()).unwrap().to_owned()).collect()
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
fn the_workspace_uses_no_compatibility_alias() {
    let roots = crate_roots("node", &["src/bin", "tests", "examples"]);
    let mut modules: Vec<Module> = roots.iter().flat_map(|root| load(root, Tests::Include)).collect();
    modules.retain(|module| !module.file.starts_with("node/tests/structure/released"));
    assert_none(check_aliases(&modules, &compat_aliases(&modules)));
}

#[test]
fn the_actors_crate_names_the_domains_modules_by_their_folders() {
    let compat = PRODUCTION.iter().find(|module| module.file.ends_with("domain/compat.rs")).unwrap();
    let aliases: Vec<_> = compat.imports.iter().map(|import| format!("crate::domain::{}", import.name)).collect();
    assert_none(PRODUCTION.iter().filter(|module| module.file.starts_with("actors/src")).flat_map(|module| {
        let used = aliases.iter().filter(|alias| module.mentions(alias));
        used.map(|alias| format!("{} uses the alias {alias}", module.file.display()))
    }));
}

#[test]
fn every_public_path_is_listed() {
    let library = |(name, directory, _)| (name, load(format!("{directory}/src/lib.rs"), Tests::Skip));
    let crates = Crates(LIBRARIES.map(library).into());
    for (name, _, list) in LIBRARIES {
        let Some(list) = list else { continue };
        let modules = load(list, Tests::Skip);
        let listed: BTreeSet<_> =
            modules.iter().flat_map(|module| &module.imports).map(|import| &import.path).collect();
        let public = crates.public_paths(name);
        assert!(public.len() > listed.len() / 2, "only {} paths of {name} were found", public.len());
        let new = public.iter().filter(|path| !listed.contains(path));
        assert_none(
            new.map(|path| format!("{path} is new: make it `pub(crate)`, or if clients need it, add it to {list}")),
        );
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
