//! Which paths are which engine, and below which names their keys and secrets are in Ward.

use std::str::FromStr;

use kms_client::Error;

/// A mount as it is typed: `MOUNT` or `MOUNT=PREFIX`.
#[derive(Debug, Clone)]
pub struct MountOption {
    path: String,
    prefix: Option<String>,
}

impl FromStr for MountOption {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (path, prefix) = match text.split_once('=') {
            Some((path, prefix)) => (path, Some(prefix.trim_end_matches('/'))),
            None => (text, None),
        };
        let path = path.trim_matches('/');
        if !is_name(path) || prefix.is_some_and(|prefix| !is_name(prefix)) {
            return Err(
                "write MOUNT or MOUNT=PREFIX, such as mariadb=app/db/keys/, in letters, \
                        digits and `/ - . _`",
            );
        }
        if RESERVED.iter().any(|reserved| is_below(path, reserved)) {
            return Err("the agent serves sys, auth and ward itself; choose another mount");
        }
        Ok(Self {
            path: path.to_owned(),
            prefix: prefix.map(|prefix| format!("{prefix}/")),
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Engine {
    Transit,
    Kv,
}

#[derive(Debug)]
pub(crate) struct Mount {
    pub(crate) engine: Engine,
    /// Without a `/` at either end.
    pub(crate) path: String,
    /// What the names in Ward begin with; it ends in `/`.
    pub(crate) prefix: String,
}

#[derive(Debug)]
pub(crate) struct Mounts(Vec<Mount>);

impl Mounts {
    /// An engine without an option gets Vault's usual mount.
    pub(crate) fn new(
        application: &str,
        transit: &[MountOption],
        kv: &[MountOption],
    ) -> Result<Self, Error> {
        let mut mounts = Self(Vec::new());
        for (engine, options, usual) in [
            (Engine::Transit, transit, "transit"),
            (Engine::Kv, kv, "secret"),
        ] {
            let path = usual.to_owned();
            let prefix = None;
            let usual = options.is_empty().then_some(MountOption { path, prefix });
            for MountOption { path, prefix } in options.iter().cloned().chain(usual) {
                let prefix = prefix.unwrap_or_else(|| format!("app/{application}/"));
                mounts.add(Mount {
                    engine,
                    path,
                    prefix,
                })?;
            }
        }
        Ok(mounts)
    }

    /// The mount of a path, and the rest of that path.
    pub(crate) fn find<'a>(&self, path: &'a str) -> Option<(&Mount, &'a str)> {
        let mount = self.0.iter().find(|mount| is_below(path, &mount.path))?;
        Some((mount, path.get(mount.path.len() + 1..).unwrap_or_default()))
    }

    pub(crate) fn all(&self) -> &[Mount] {
        &self.0
    }

    /// For a request to a path that is no mount.
    pub(crate) fn remedy(&self) -> String {
        let paths = Vec::from_iter(self.0.iter().map(|mount| mount.path.as_str()));
        format!(
            "this agent has the mounts {}; name others with --transit or --kv when you start it",
            paths.join(", ")
        )
    }

    fn add(&mut self, new: Mount) -> Result<(), Error> {
        for Mount {
            engine,
            path,
            prefix,
        } in &self.0
        {
            let both = format!("the mounts {path} and {}", new.path);
            if is_below(path, &new.path) || is_below(&new.path, path) {
                return Err(Error::invalid(format!("{both} overlap: rename one")));
            }
            // A write to one would become a version of what the other has under that name.
            if *engine == new.engine
                && (prefix.starts_with(&new.prefix) || new.prefix.starts_with(prefix))
            {
                return Err(Error::invalid(format!(
                    "{both} would share names: give each a prefix of its own, as in \
                     {path}={prefix}{path}/"
                )));
            }
        }
        self.0.push(new);
        Ok(())
    }
}

/// Whether Ward accepts this as the name of a key and of a secret, apart from its length.
pub(crate) fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let is_part = |part: &str| {
        part.starts_with(|it: char| it.is_ascii_alphanumeric()) && part.bytes().all(is_allowed)
    };
    name.split('/').all(is_part)
}

fn is_below(path: &str, mount: &str) -> bool {
    let rest = path.strip_prefix(mount);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

const RESERVED: [&str; 3] = ["sys", "auth", "ward"];

#[cfg(test)]
mod tests {
    use super::*;

    fn kv(options: &[&str]) -> Result<Mounts, Error> {
        let options: Vec<_> = options.iter().map(|it| it.parse().unwrap()).collect();
        Mounts::new("db", &[], &options)
    }

    #[test]
    fn a_path_finds_its_mount_and_prefix() {
        let mounts = kv(&["a/b=shared/x", "keys/"]).unwrap();
        let find = |path| mounts.find(path).map(|(it, rest)| (&*it.prefix, rest));
        assert_eq!(find("a/b/data/1"), Some(("shared/x/", "data/1")));
        assert_eq!(find("keys"), Some(("app/db/", "")));
        assert_eq!(find("transit/keys"), Some(("app/db/", "keys")));
        assert_eq!(find("keys2/data/1"), None);
        assert_eq!(find("secret/data/1"), None);
    }

    #[test]
    fn mounts_share_neither_paths_nor_names() {
        for options in [
            ["a", "b"],
            ["a", "b=app/db/b"],
            ["a=x", "a/b=y"],
            ["transit", "b=y"],
        ] {
            assert!(kv(&options).is_err(), "{options:?}");
        }
        for option in ["", "sys", "ward/x", "a=", "a=../b", "a b"] {
            assert!(option.parse::<MountOption>().is_err(), "{option}");
        }
    }
}
