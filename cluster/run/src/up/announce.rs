//! Output of `coracle up` once the cluster is ready.
//!
//! The first two lines are a contract with scripts: `ready in …`, then `export KUBECONFIG=…`. Notes about
//! this host and the next steps for a new user follow.

use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use run_process::host::signals::is_in_background;

/// Facts that the text depends on.
pub struct Announcement<'a> {
    pub took: Duration,
    pub kubeconfig: &'a Path,
    /// Replaced ports and other remarks, one line each.
    pub notes: Vec<String>,
    pub has_nodes: bool,
    /// True if the data outlives the process.
    pub persistent: bool,
    /// The next steps on a server, instead of those for a new user.
    pub invitation: Option<String>,
}

impl Announcement<'_> {
    pub fn print(&self) {
        let text = if self.invitation.is_none() && is_in_background() {
            // The empty line ends the announcement for `up -d`, which reads it from the log.
            self.facts() + "\n"
        } else {
            self.text()
        };
        // A closed pipe must not stop the cluster.
        let mut output = std::io::stdout().lock();
        let _ = output.write_all(text.as_bytes()).and_then(|()| output.flush());
    }

    fn facts(&self) -> String {
        let mut text = format!("ready in {:.3} s\n", self.took.as_secs_f64());
        // Writing to a string cannot fail.
        let _ = writeln!(text, "export KUBECONFIG={}", self.kubeconfig.display());
        for note in &self.notes {
            let _ = writeln!(text, "note: {note}");
        }
        text
    }

    /// The facts, and the next steps.
    fn text(&self) -> String {
        let mut text = self.facts();
        if let Some(invitation) = &self.invitation {
            return text + invitation;
        }
        text.push_str("\nPaste the export line into another terminal, then try:\n");
        let kubectl = local::kubectl::command();
        let _ = if self.has_nodes {
            writeln!(
                text,
                "  {kubectl} create deployment hello --image=coracle/hello:1 && {kubectl} get pods"
            )
        } else {
            writeln!(text, "  {kubectl} get namespaces")
        };
        text.push_str(match self.persistent {
            true => "Ctrl-C stops the cluster; the same command starts it again with its data.\n",
            false => "Ctrl-C stops the cluster and deletes its data.\n",
        });
        text
    }
}

/// Note if containers run without root.
pub fn rootless_note() -> String {
    "in rootless mode, pods have a network of their own: they reach this host and the internet, and a node port or \
     `hostPort` exposes them"
        .to_owned()
}

/// Reference to a node for events, as kubelets write it: `kubectl describe node` looks for its name as uid.
pub fn node_reference(name: &str) -> ObjectReference {
    ObjectReference {
        kind: Some("Node".to_owned()),
        name: Some(name.to_owned()),
        uid: Some(name.to_owned()),
        ..ObjectReference::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_read_the_first_two_lines_and_people_the_rest() {
        let announcement = Announcement {
            took: Duration::from_millis(52),
            kubeconfig: Path::new("/data/admin.kubeconfig"),
            notes: vec!["port 6443 is in use".to_owned()],
            has_nodes: true,
            persistent: false,
            invitation: None,
        };
        let text = announcement.text();
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[..2], ["ready in 0.052 s", "export KUBECONFIG=/data/admin.kubeconfig"]);
        assert_eq!(lines[2], "note: port 6443 is in use");
        assert!(text.contains("kubectl create deployment") && text.contains("deletes its data"));
    }
}
