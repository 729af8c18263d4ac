//! The forms of a server's or an agent's command line that k3s or the kubelet takes, and clap does not.

use local::exit::Usage;

use crate::Role;
use crate::kubelet::upstream::without_unread;
use crate::upstream::Part;

const NODE_IP: &str = "--node-ip";
const ADVERTISE: &str = "--advertise-address";
const CLUSTER_DNS: &str = "--cluster-dns";
/// k3s's `-d` is missing, because its data directory holds more than Coracle's.
const SHORT_FLAGS: [(&str, &str); 5] = [
    ("-c", "--config"),
    ("-i", NODE_IP),
    ("-o", "--write-kubeconfig"),
    ("-s", "--server"),
    ("-t", "--token"),
];

/// Rewrites the words after the role's name for clap. Also returns the warnings.
pub fn respell(role: Role, words: &[String]) -> Result<(Vec<String>, Vec<String>), Usage> {
    let has_subcommand = words.first().is_some_and(|word| !word.starts_with('-'));
    match role {
        Role::Agent => {
            let mut words = in_long_form(words);
            pass_on_unset(&mut words);
            without_unread(&words, |command| Role::Agent.augment(command))
        }
        Role::Server if !has_subcommand => {
            let mut words = in_long_form(words);
            let warning = demote_advertised(&mut words);
            Ok((words, warning.into_iter().collect()))
        }
        Role::Server | Role::Up | Role::Test => Ok((words.to_vec(), Vec::new())),
    }
}

/// An empty value unsets a flag of the kubelet, but the agent's option would refuse it.
fn pass_on_unset(words: &mut [String]) {
    let mut is_value = false;
    for word in words {
        let name = word.strip_prefix("--").and_then(|flag| flag.strip_suffix('='));
        if let Some(name) = name.filter(|name| !is_value && Part::Kubelet.is_unset(name, "")) {
            *word = format!("--kubelet-arg={name}=");
        }
        is_value = word.starts_with("--") && word.ends_with("-arg");
    }
}

/// Spells short flags out, and writes each flag for an address as one word with one address. A dual-stack node
/// finds its second address on the interface of the first.
fn in_long_form(words: &[String]) -> Vec<String> {
    let mut result = Vec::new();
    let mut words = words.iter().map(String::as_str);
    while let Some(word) = words.next() {
        let (name, mut value) =
            word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value)));
        let name =
            SHORT_FLAGS.iter().find(|(short, _)| *short == name).map_or(name, |(_, long)| *long);
        if [NODE_IP, ADVERTISE, CLUSTER_DNS].contains(&name) {
            value = value.or_else(|| words.next()).map(first_of_dual_stack);
        }
        result.push(value.map_or_else(|| name.to_owned(), |value| format!("{name}={value}")));
    }
    result
}

/// Leaves any other list as it is, for the flag's parser to refuse.
fn first_of_dual_stack(list: &str) -> &str {
    let pair =
        list.split_once(',').filter(|(first, second)| first.contains(':') != second.contains(':'));
    pair.map_or(list, |(first, _)| first)
}

/// A server has one address for both flags. Beside the node's, the advertised one is a name in the certificate.
fn demote_advertised(words: &mut [String]) -> Option<String> {
    let find = |name: &str| {
        let mut all = words.iter().enumerate();
        all.find_map(|(at, word)| {
            Some((at, word.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
        })
    };
    let (_, of_node) = find(NODE_IP)?;
    let (at, advertised) = find(ADVERTISE)?;
    words[at] = format!("--tls-san={advertised}");
    (advertised != of_node).then(|| {
        format!("{ADVERTISE}: the API is advertised at {NODE_IP}, and has {advertised} only in its certificate")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(feature = "node")]
    fn an_agent_takes_the_empty_defaults_of_the_kubelet() {
        let words = ["--pod-manifest-path=", "--node-ip", ""].map(str::to_owned);
        let (words, _) = respell(Role::Agent, &words).expect("they are defaults");
        assert_eq!(words, ["--kubelet-arg=pod-manifest-path=", "--kubelet-arg=node-ip="]);
    }

    #[test]
    fn the_forms_of_k3s_become_those_of_clap() {
        for (line, expected, warns) in [
            ("-s https://a:1 -t=b=", "--server https://a:1 --token=b=", false),
            ("-i 10.0.0.1,fd00::1", "--node-ip=10.0.0.1", false),
            ("--node-ip 10.0.0.1,10.0.0.2", "--node-ip=10.0.0.1,10.0.0.2", false),
            ("--advertise-address a --node-ip a", "--tls-san=a --node-ip=a", false),
            ("--node-ip=a --advertise-address=b", "--node-ip=a --tls-san=b", true),
            ("list -o json", "list -o json", false),
        ] {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let (words, warning) = respell(Role::Server, &words).expect(line);
            assert_eq!((words.join(" ").as_str(), !warning.is_empty()), (expected, warns));
        }
    }
}
