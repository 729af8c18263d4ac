//! User and groups of a container's process, from the pod and the image's `/etc/passwd`.

use std::path::Path;

use base::order::Order;
use runtime_contract::host::untrusted;

/// Largest `/etc/passwd` or `/etc/group` that is read, in bytes. A larger one counts as empty, with a warning.
const FILE_LIMIT: u64 = 4 << 20;
/// Largest id, as in runc and Kubernetes. To the kernel, 4294967295 means "no change".
const MAX_ID: u32 = 2_147_483_647;

/// The image's `/etc/passwd` and `/etc/group`, empty where it has none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Accounts {
    pub passwd: String,
    pub group: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    pub uid: u32,
    pub gid: u32,
    pub groups: Vec<u32>,
    pub home: String,
}

/// The requested user; `image_user` is `user[:group]`, each a name or a number.
#[derive(Clone, Debug, Default)]
pub(crate) struct UserRequest<'a> {
    pub image_user: &'a str,
    pub run_as_user: Option<i64>,
    pub run_as_group: Option<i64>,
    pub supplemental_groups: &'a [i64],
    /// Leaves out the groups of `/etc/group` that list the user.
    pub strict_groups: bool,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UserError {
    #[error("unable to find user {0}: no matching entries in passwd file")]
    UnknownUser(String),
    #[error("unable to find group {0}: no matching entries in group file")]
    UnknownGroup(String),
    #[error("{0} is not a user or group id: ids go from 0 to {MAX_ID}")]
    OutOfRange(i64),
}

impl Accounts {
    /// Reads the files below `rootfs`, resolving links within it.
    pub(crate) fn read(rootfs: &Path) -> Self {
        let read = |path: &str| {
            let bytes = base::file::optional(untrusted::read(rootfs, Path::new(path), FILE_LIMIT))
                .inspect_err(|error| tracing::warn!(path, %error, "file of an image not read"));
            String::from_utf8_lossy(&bytes.ok().flatten().unwrap_or_default()).into_owned()
        };
        Self { passwd: read("etc/passwd"), group: read("etc/group") }
    }

    /// As CRI runtimes do: the pod's user before the image's, the user's primary group unless one is
    /// given, and the groups that list the user besides the supplemental ones.
    pub(crate) fn resolve(&self, request: &UserRequest<'_>) -> Result<Identity, UserError> {
        let (user, group) = match request.image_user.split_once(':') {
            Some((user, group)) => (user, Some(group).filter(|group| !group.is_empty())),
            None => (request.image_user, None),
        };
        let entry = match request.run_as_user {
            Some(uid) => self.by_uid(id(uid)?),
            None if user.is_empty() => self.by_uid(0),
            None => match user.parse() {
                Ok(uid) => self.by_uid(id(uid)?),
                Err(_) => self
                    .entries()
                    .find(|entry| entry.name == user)
                    .ok_or_else(|| UserError::UnknownUser(user.to_owned()))?,
            },
        };
        let gid = match (request.run_as_group, group) {
            (Some(gid), _) => id(gid)?,
            (None, Some(group)) if request.run_as_user.is_none() => self.group(group)?,
            (None, _) => entry.gid,
        };
        // The primary group is among them, as in containerd: a program that drops it must not gain
        // access to files that deny it to that group.
        let mut groups = vec![gid];
        if !request.strict_groups {
            groups.extend(self.groups_of(entry.name));
        }
        for group in request.supplemental_groups {
            groups.push(id(*group)?);
        }
        groups.order();
        groups.dedup();
        // The image's files may have any number.
        for number in groups.iter().chain([&entry.uid]) {
            id(i64::from(*number))?;
        }
        Ok(Identity { uid: entry.uid, gid, groups, home: entry.home.to_owned() })
    }

    fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        records(&self.passwd).filter_map(|fields| {
            Some(Entry {
                name: fields.first().copied().filter(|name| !name.is_empty())?,
                uid: fields.get(2)?.parse().ok()?,
                gid: fields.get(3).filter(|gid| !gid.is_empty()).unwrap_or(&"0").parse().ok()?,
                home: fields.get(5).copied().filter(|home| !home.is_empty()).unwrap_or("/"),
            })
        })
    }

    /// Entry of a user id; a user id without one is allowed.
    fn by_uid(&self, uid: u32) -> Entry<'_> {
        let nameless = Entry { name: "", uid, gid: 0, home: if uid == 0 { "/root" } else { "/" } };
        self.entries().find(|entry| entry.uid == uid).unwrap_or(nameless)
    }

    fn group(&self, name: &str) -> Result<u32, UserError> {
        if let Ok(gid) = name.parse() {
            return id(gid);
        }
        let found = records(&self.group).find(|fields| fields.first() == Some(&name));
        found
            .and_then(|fields| fields.get(2)?.parse().ok())
            .ok_or_else(|| UserError::UnknownGroup(name.to_owned()))
    }

    fn groups_of(&self, user: &str) -> Vec<u32> {
        if user.is_empty() {
            return vec![];
        }
        let groups = records(&self.group).filter_map(|fields| {
            let lists = fields.get(3)?.split(',').any(|member| member == user);
            lists.then(|| fields[2].parse().ok())?
        });
        groups.collect()
    }
}

/// The fields of each line, as Go's runtimes read them: without comments and the blanks around a line. They
/// take an id that is no number for root's; here such a line counts as missing.
fn records(file: &str) -> impl Iterator<Item = Vec<&str>> {
    let lines = file.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split(':').collect())
}

struct Entry<'a> {
    name: &'a str,
    uid: u32,
    gid: u32,
    home: &'a str,
}

fn id(number: i64) -> Result<u32, UserError> {
    u32::try_from(number).ok().filter(|id| *id <= MAX_ID).ok_or(UserError::OutOfRange(number))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accounts() -> Accounts {
        Accounts {
            passwd: "root:x:0:0:root:/root:/bin/sh\nweb:x:33:34::/srv:/bin/false\nbroken\n".into(),
            group: "root:x:0:\nweb:x:34:\naudio:x:29:root,web\nvideo:x:44:web\n".into(),
        }
    }

    #[test]
    fn users_are_resolved_as_cri_does() {
        type Row<'a> =
            (&'a str, Option<i64>, Option<i64>, &'a [i64], (u32, u32, &'a [u32], &'a str));
        let rows: [Row<'_>; 10] = [
            ("", None, None, &[], (0, 0, &[0, 29], "/root")),
            ("web", None, None, &[], (33, 34, &[29, 34, 44], "/srv")),
            ("33", None, None, &[], (33, 34, &[29, 34, 44], "/srv")),
            ("web:audio", None, None, &[], (33, 29, &[29, 44], "/srv")),
            ("web:7", None, None, &[], (33, 7, &[7, 29, 44], "/srv")),
            ("1000:2000", None, None, &[], (1000, 2000, &[2000], "/")),
            ("web", Some(1000), None, &[], (1000, 0, &[0], "/")),
            ("web:7", Some(33), None, &[], (33, 34, &[29, 34, 44], "/srv")),
            ("", Some(1000), Some(3000), &[5, 29], (1000, 3000, &[5, 29, 3000], "/")),
            ("", None, Some(9), &[29], (0, 9, &[9, 29], "/root")),
        ];
        for (image_user, run_as_user, run_as_group, supplemental_groups, expected) in rows {
            let request = UserRequest {
                image_user,
                run_as_user,
                run_as_group,
                supplemental_groups,
                strict_groups: false,
            };
            let (uid, gid, groups, home) = expected;
            let expected = Identity { uid, gid, groups: groups.to_vec(), home: home.to_owned() };
            assert_eq!(accounts().resolve(&request), Ok(expected), "{request:?}");
        }
    }

    #[test]
    fn files_written_by_hand_are_read() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("etc")).unwrap();
        let passwd = b"#old:x:7:9::/old:\n\n app:x:7:8:J\xf6rg:/app \r\nshort:x:5\nbad:x:y:1";
        std::fs::write(root.path().join("etc/passwd"), passwd).unwrap();
        std::fs::write(root.path().join("etc/group"), "#a:x:1:app\n\tb:x:2:app \nc:x:3").unwrap();
        let resolve = |image_user| {
            let request = UserRequest { image_user, ..UserRequest::default() };
            let found = Accounts::read(root.path()).resolve(&request).ok()?;
            Some(format!("{} {} {:?} {}", found.uid, found.gid, found.groups, found.home))
        };
        for (user, expected) in [
            ("7", Some("7 8 [2, 8] /app")),
            ("app:", Some("7 8 [2, 8] /app")),
            ("app:b", Some("7 2 [2] /app")),
            ("short:c", Some("5 3 [3] /")),
            ("short", Some("5 0 [0] /")),
            ("bad", None),
        ] {
            assert_eq!(resolve(user).as_deref(), expected, "{user}");
        }
    }

    #[test]
    fn strict_groups_leave_out_the_images() {
        let request = UserRequest {
            image_user: "web",
            supplemental_groups: &[5],
            strict_groups: true,
            ..UserRequest::default()
        };
        assert_eq!(accounts().resolve(&request).expect("a user").groups, [5, 34]);
    }

    #[test]
    fn ids_end_at_the_largest_signed_number() {
        let accounts = Accounts {
            passwd:
                "u:x:4294967295:1::/:\ng:x:1:4294967295::/:\nm:x:2:2::/:\n4294967296:x:0:0::/:\n"
                    .into(),
            group: "big:x:4294967295:m\n".into(),
        };
        let resolve = |image_user| {
            let request = UserRequest { image_user, ..UserRequest::default() };
            accounts.resolve(&request).map(|identity| identity.uid)
        };
        assert_eq!(resolve("2147483647:2147483647"), Ok(MAX_ID));
        for user in
            ["2147483648", "4294967295", "4294967296", "7:4294967295", "7:big", "u", "g", "m"]
        {
            assert!(matches!(resolve(user), Err(UserError::OutOfRange(_))), "{user}");
        }
    }

    #[test]
    fn accounts_over_the_limit_are_not_read() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("etc")).unwrap();
        for (size, expected) in [(4 << 20, 4 << 20), ((4 << 20) + 1, 0)] {
            for name in ["etc/passwd", "etc/group"] {
                std::fs::File::create(root.path().join(name)).unwrap().set_len(size).unwrap();
            }
            let Accounts { passwd, group } = Accounts::read(root.path());
            assert_eq!((passwd.len(), group.len()), (expected, expected));
        }
    }

    #[test]
    fn unknown_names_are_refused() {
        let resolve = |image_user| {
            let request = UserRequest { image_user, ..UserRequest::default() };
            accounts().resolve(&request)
        };
        assert_eq!(resolve("nobody"), Err(UserError::UnknownUser("nobody".into())));
        assert_eq!(resolve("web:none"), Err(UserError::UnknownGroup("none".into())));
        let negative = UserRequest { run_as_user: Some(-1), ..UserRequest::default() };
        assert_eq!(accounts().resolve(&negative), Err(UserError::OutOfRange(-1)));
    }
}
