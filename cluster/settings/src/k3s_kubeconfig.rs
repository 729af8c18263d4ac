//! The text of `k3s.yaml`, and the way to tell ours from that of a k3s on the same host.
//!
//! Playbooks replace `default` in this file before they merge several, so the cluster, the user and the only context
//! need that name. The file differs from the administrator's only in lines that the install script knows.

const MARK: &str = "# Written by Coracle's server.\n";
const NAME: &str = "default";
const CLUSTER: &str = "    cluster: ";
const USER: &str = "    user: ";
const AUTHORITY: &str = "    certificate-authority-data: ";
/// The beginnings of the lines that have a name, in our layout and in kubectl's.
const NAMING: [&str; 5] = ["- name: ", "  name: ", CLUSTER, USER, "current-context: "];

/// The new text of a file that now has `former`. `None` if `admin` has not just one context.
pub fn text(admin: &str, former: Option<&str>) -> Option<String> {
    let cluster = only_field(admin, CLUSTER)?;
    // Up to 0.2.0 the file had the administrator's names. New ones could lead its users' commands to another cluster.
    if cluster != NAME
        && former.is_some_and(|text| fields(text, CLUSTER).any(|name| name == cluster))
    {
        return with_second_context(admin, cluster);
    }
    let rename = |line: &str| match NAMING.into_iter().find(|start| line.starts_with(start)) {
        Some(start) => format!("{start}{NAME}\n"),
        None => format!("{line}\n"),
    };
    Some(MARK.to_owned() + &admin.lines().map(rename).collect::<String>())
}

/// True for a file with k3s's names that no server of Coracle has written.
pub fn is_foreign(text: &str, admin: &str) -> bool {
    // kubectl drops the mark when it changes the file.
    let is_own_cluster = fields(admin, AUTHORITY)
        .any(|own| fields(text, AUTHORITY).any(|authority| authority == own));
    fields(text, CLUSTER).any(|name| name == NAME) && !text.starts_with(MARK) && !is_own_cluster
}

fn with_second_context(admin: &str, cluster: &str) -> Option<String> {
    let (head, rest) = admin.split_once("\ncurrent-context:")?;
    let user = only_field(head, USER)?;
    let context = format!("- {{name: {NAME}, context: {{cluster: {cluster}, user: {user}}}}}");
    let is_taken = head.lines().any(|line| line.replace('"', "").ends_with(" name: default"));
    (!is_taken).then(|| format!("{head}\n{context}\ncurrent-context:{rest}"))
}

fn fields<'a>(text: &'a str, start: &'static str) -> impl Iterator<Item = &'a str> {
    text.lines().filter_map(move |line| line.strip_prefix(start))
}

fn only_field<'a>(text: &'a str, start: &'static str) -> Option<&'a str> {
    let mut all = fields(text, start);
    all.next().filter(|_| all.next().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kubeconfig(name: &str, authority: &str) -> String {
        format!(
            "clusters:\n- name: {name}\n  cluster:\n{AUTHORITY}{authority}\n\
             contexts:\n- name: {name}\n  context:\n{CLUSTER}{name}\n{USER}{name}\n\
             current-context: {name}\nusers:\n- name: {name}\n  user:\n    token: a\n"
        )
    }

    #[test]
    fn a_new_file_has_only_the_names_of_k3s() {
        let admin = kubeconfig("coracle", "ours");
        let expected = format!("{MARK}{}", kubeconfig("default", "ours"));
        for former in [None, Some(expected.as_str()), Some(kubeconfig("home", "ours").as_str())] {
            assert_eq!(text(&admin, former).as_ref(), Some(&expected));
        }
    }

    #[test]
    fn an_earlier_file_keeps_its_names_and_gets_new_keys() {
        let second =
            "- {name: default, context: {cluster: coracle, user: coracle}}\ncurrent-context:";
        let earlier =
            |authority: &str| kubeconfig("coracle", authority).replace("current-context:", second);
        let admin = kubeconfig("coracle", "new");
        assert_eq!(text(&admin, Some(&earlier("old"))), Some(earlier("new")));
    }

    #[test]
    fn only_the_file_of_k3s_is_foreign() {
        let admin = kubeconfig("coracle", "ours");
        for (file, expected) in [
            (kubeconfig("default", "other"), true),
            (kubeconfig("default", "ours"), false),
            (format!("{MARK}{}", kubeconfig("default", "other")), false),
            (kubeconfig("coracle", "other"), false),
        ] {
            assert_eq!(is_foreign(&file, &admin), expected, "{file}");
        }
    }
}
