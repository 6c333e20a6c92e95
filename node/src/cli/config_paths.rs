//! Relative paths in flags and environment variables.
//!
//! They are relative to the working directory, as the shell completes them. Existing deployments may rely on their
//! being relative to the configuration file, so data or a file that is found there is still used, with a warning.

use std::{
    fs,
    path::{self, Path},
};

use crate::{
    config::{Config, Override},
    identity::holds_node_data,
};

/// Corrects the paths in `config` that came from `overrides`, of which the last wins. Returns warnings.
pub(crate) fn resolve(config: &mut Config, overrides: &[Override], working_dir: &Path) -> Result<Vec<String>, String> {
    let mut warnings = Vec::new();
    let optional = [
        ("tls.exchange_cert", &mut config.exchange_api.cert),
        ("tls.exchange_key", &mut config.exchange_api.key),
        ("tls.ca_key", &mut config.ca_key),
        ("encryption.key_file", &mut config.encryption.key_file),
        ("otlp.headers_file", &mut config.otlp.headers_file),
        ("log.key", &mut config.ledger_log.key),
    ];
    let required = [
        ("data", &mut config.data),
        ("founding", &mut config.founding),
        ("tls.ca", &mut config.tls.ca),
        ("tls.cert", &mut config.tls.cert),
        ("tls.key", &mut config.tls.key),
        ("payments.stripe_secrets_file", &mut config.payments.stripe.secrets_file),
        ("payments.generic_secrets_file", &mut config.payments.generic.secrets_file),
    ];
    let given = optional.into_iter().filter_map(|(key, path)| Some((key, path.as_mut()?)));
    let public = [
        ("site.logo_file", &mut config.public.site.logo_file),
        ("mail.password_file", &mut config.public.mail.password_file),
        ("identity.provider_secrets_file", &mut config.public.identity.provider_secrets_file),
    ];
    let given = given.chain(public.into_iter().filter(|(_, path)| !path.as_os_str().is_empty()));
    for (key, path) in required.into_iter().chain(given) {
        let Some(Override { value, origin, .. }) = overrides.iter().rfind(|given| given.key == key) else { continue };
        if Path::new(value).is_absolute() {
            continue;
        }
        let typed = working_dir.join(value);
        let typed = path::absolute(&typed).unwrap_or(typed);
        let is_data = key == "data";
        let found_beside = if is_data { holds_node_data(path) } else { path.exists() };
        if !found_beside || same_file(path, &typed) {
            *path = typed;
        } else if is_data && holds_node_data(&typed) {
            return Err(format!(
                "{origin} {value} is ambiguous: both {} and {} hold a node's data; give an absolute path.",
                typed.display(),
                path.display()
            ));
        } else {
            warnings.push(format!(
                "{origin} {value}: using {} beside the configuration file, not {}; give an absolute path",
                path.display(),
                typed.display()
            ));
        }
    }
    Ok(warnings)
}

fn same_file(a: &Path, b: &Path) -> bool {
    matches!((fs::canonicalize(a), fs::canonicalize(b)), (Ok(a), Ok(b)) if a == b)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::keys::{KEYS, Kind};

    /// Sets `key` to `x` in `working_dir`, with the configuration in `etc`. Returns the directory in which `x` is
    /// used, and the number of warnings.
    fn resolved(key: &str, working_dir: &str, files: &[&str]) -> Result<(&'static str, usize), String> {
        let root = tempfile::tempdir().unwrap();
        for file in files.iter().map(|file| root.path().join(file)) {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "").unwrap();
        }
        let flag = |value: &str| Override { key: key.into(), value: value.into(), origin: "--flag".into() };
        let parse = |flags: &[Override]| Config::parse("node = 1", "file", &root.path().join("etc"), flags).unwrap();
        let flags = [flag("overridden"), flag("x")];
        let mut config = parse(&flags);
        let warnings = resolve(&mut config, &flags, &root.path().join(working_dir))?;
        let is_used = |dir: &&str| config == parse(&[flag(root.path().join(dir).join("x").to_str().unwrap())]);
        Ok((["cwd", "etc"].into_iter().find(is_used).unwrap(), warnings.len()))
    }

    #[test]
    fn data_is_in_the_working_directory_unless_it_is_only_beside_the_configuration() {
        for (files, expected) in [
            (&[][..], ("cwd", 0)),
            (&["cwd/x/identity.json"], ("cwd", 0)),
            (&["cwd/x/identity.json", "etc/x/LOCK"], ("cwd", 0)),
            (&["etc/x/identity.json"], ("etc", 1)),
            (&["etc/x/permit.json", "cwd/x/unrelated"], ("etc", 1)),
            (&["etc/x/wal/superblock"], ("etc", 1)),
        ] {
            assert_eq!(resolved("data", "cwd", files), Ok(expected), "{files:?}");
        }
    }

    #[test]
    fn data_in_both_places_is_refused_unless_they_are_one_directory() {
        let both = ["cwd/x/identity.json", "etc/x/identity.json"];
        assert!(resolved("data", "cwd", &both).unwrap_err().starts_with("--flag x is ambiguous"));
        assert_eq!(resolved("data", "etc", &both), Ok(("etc", 0)));
    }

    #[test]
    fn every_file_setting_is_found_in_either_place() {
        for key in KEYS.iter().filter(|key| key.kind == Kind::Path && key.path != "data") {
            assert_eq!(resolved(key.path, "cwd", &["cwd/x"]), Ok(("cwd", 0)), "{}", key.path);
            assert_eq!(resolved(key.path, "cwd", &["etc/x"]), Ok(("etc", 1)), "{}", key.path);
            assert_eq!(resolved(key.path, "cwd", &["cwd/x", "etc/x"]), Ok(("etc", 1)), "{}", key.path);
        }
    }
}
