//! Relative paths in flags and environment variables. They are relative to the working directory, as the shell
//! completes them.

use std::{
    fs,
    path::{self, Path},
};

use crate::{
    config::{
        Override,
        keys::{Key, Kind},
    },
    identity::holds_node_data,
};

/// Makes the paths in `overrides` absolute.
///
/// # Errors
/// If a path would name other data or another file beside `config_file`. The node might otherwise start empty.
pub(crate) fn resolve(overrides: &mut [Override], config_file: &Path, working_dir: &Path) -> Result<(), String> {
    for Override { key, value, origin } in overrides {
        if Key::find(key).is_none_or(|key| key.kind != Kind::Path) || value.is_empty() {
            continue;
        }
        let (typed, beside) = (working_dir.join(&*value), config_file.with_file_name("").join(&*value));
        let typed = path::absolute(&typed).unwrap_or(typed);
        let is_beside = if key == "data" { holds_node_data(&beside) } else { beside.exists() };
        if is_beside && fs::canonicalize(&beside).ok() != fs::canonicalize(&typed).ok() {
            return Err(format!(
                "{origin} {value} means {}, but there is also {} beside the configuration; give an absolute path.",
                typed.display(),
                beside.display()
            ));
        }
        *value = typed.display().to_string();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_in_the_working_directory_unless_the_configuration_has_one_beside_it() {
        for (key, working_dir, files, is_accepted) in [
            ("data", "cwd", &[][..], true),
            ("data", "cwd", &["cwd/x/identity.json", "etc/x/LOCK"], true),
            ("data", "etc", &["etc/x/identity.json"], true),
            ("data", "cwd", &["etc/x/identity.json"], false),
            ("data", "cwd", &["etc/x/permit.json", "cwd/x/unrelated"], false),
            ("data", "cwd", &["etc/x/wal/superblock", "cwd/x/identity.json"], false),
            ("tls.key", "cwd", &["cwd/x"], true),
            ("tls.key", "cwd", &["cwd/x", "etc/x"], false),
            ("encryption.key_file", "cwd", &["etc/x"], false),
        ] {
            let root = tempfile::tempdir().unwrap();
            for file in files.iter().map(|file| root.path().join(file)) {
                fs::create_dir_all(file.parent().unwrap()).unwrap();
                fs::write(file, "").unwrap();
            }
            let mut flags = [Override { key: key.into(), value: "x".into(), origin: "--flag".into() }];
            let working_dir = root.path().join(working_dir);
            match resolve(&mut flags, &root.path().join("etc/node.toml"), &working_dir) {
                Ok(()) => assert!(is_accepted && Path::new(&flags[0].value) == working_dir.join("x"), "{files:?}"),
                Err(error) => assert!(!is_accepted && error.ends_with("give an absolute path."), "{files:?}: {error}"),
            }
        }
    }
}
