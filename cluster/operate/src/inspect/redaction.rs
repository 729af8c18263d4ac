//! The removal of secrets from what goes into a bundle.
//!
//! Objects and flags keep only the values that an allow list names, so a new field is hidden until it is listed. Free
//! text cannot be judged in this way: it loses the words of all hidden values, and the credentials of URLs.

use std::collections::HashSet;

use serde_json::Value;

pub const REDACTED: &str = "REDACTED";
/// Shorter words occur in any text by chance.
const MIN_WORD: usize = 6;
/// Within a longer value, a shorter word of lower-case letters is taken for language.
const MIN_PLAIN_WORD: usize = 12;

/// Fields whose strings are kept: names, references, times and enumerations.
const KEPT: &str = "accessModes address apiVersion claimName clusterIP clusterIPs component concurrencyPolicy \
    containerID creationTimestamp deletionTimestamp dnsPolicy driver effect eventTime externalTrafficPolicy \
    fieldPath finalizers finishedAt firstTimestamp generateName host hostIP hostname hosts image imageID \
    imagePullPolicy ingressClassName internalTrafficPolicy ip ipFamilies key kind lastHeartbeatTime \
    lastTimestamp lastTransitionTime lastUpdateTime maxSurge maxUnavailable medium mountPath name namespace \
    nodeName operator pathType phase podCIDR podCIDRs podIP port priorityClassName protocol qosClass reason \
    reportingComponent resourceVersion restartPolicy runtimeClassName schedule schedulerName scheme secretName \
    serviceAccountName serviceName sessionAffinity sizeLimit startTime startedAt status storageClassName \
    targetPort topologyKey type uid volumeMode volumeName names serviceAccount preemptionPolicy \
    terminationMessagePolicy architecture containerRuntimeVersion kernelVersion kubeletVersion osImage";
/// Fields that are kept with all below them.
const KEPT_WHOLE: &str = "affinity allocatable capabilities capacity labels limits matchLabels \
    nodeSelector requests selector taints tolerations";
/// Maps whose keys anybody chooses, so that no key says anything about its value.
const OPAQUE: &str = "annotations options parameters volumeAttributes";
/// Reasons whose message the cluster itself writes. Others may quote a container's output.
const KEPT_MESSAGES: &str = "BackOff ContainersNotInitialized ContainersNotReady CrashLoopBackOff Created \
    CreateContainerConfigError DeadlineExceeded ErrImageNeverPull ErrImagePull Evicted FailedAttachVolume \
    FailedBinding FailedCreatePodSandBox FailedMount FailedScheduling ImagePullBackOff InvalidImageName Killing \
    KubeletHasDiskPressure KubeletHasInsufficientMemory KubeletNotReady KubeletReady NodeNotReady \
    NodeStatusUnknown ProvisioningFailed Pulled Pulling RangeOverlapsRoute ScalingReplicaSet \
    Scheduled Started SuccessfulCreate SuccessfulDelete Unschedulable";
/// Endings of the flags whose values are kept.
const KEPT_FLAGS: &str = "-dir -file -path -port -address -cidr -range -name -level -format -ip -san -mode \
    -plugins -bytes -timeout -lifetime -pods -dns --nodes --runtime --cluster --config --vip --server --publish \
    --hardened --port --memory-budget";

fn lists(list: &str, name: &str) -> bool {
    list.split(' ').any(|listed| listed == name)
}

fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '-' | '_')
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter| !is_in_word(letter)).filter(|word| word.len() >= MIN_WORD)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Rule {
    ByField,
    Keep,
    /// For values that may appear in messages.
    HideEverywhere,
    /// For prose and copies of the object, whose words would blank the logs.
    HideHere,
}

#[derive(Default)]
pub struct Redactor {
    hidden: HashSet<String>,
    /// The words of kept values, which hiding elsewhere would not protect.
    shown: HashSet<String>,
}

impl Redactor {
    /// Makes [`Self::text`] remove this value.
    pub fn hide(&mut self, value: &str) {
        let is_language = |word: &str| {
            word != value
                && word.len() < MIN_PLAIN_WORD
                && word.bytes().all(|byte| byte.is_ascii_lowercase())
        };
        self.hidden.extend(words(value).filter(|word| !is_language(word)).map(str::to_owned));
    }

    pub fn object(&mut self, object: &mut Value) {
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.remove("managedFields");
        }
        self.walk(object, Rule::ByField);
    }

    fn walk(&mut self, value: &mut Value, rule: Rule) {
        match value {
            Value::String(text) if rule == Rule::Keep => {
                self.shown.extend(words(text).map(str::to_owned));
            }
            Value::String(text) => {
                if rule != Rule::HideHere {
                    self.hide(text);
                }
                *text = REDACTED.to_owned();
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.walk(item, rule)),
            Value::Object(fields) => {
                let reason = fields.get("reason").and_then(Value::as_str);
                let keeps_message = reason.is_some_and(|reason| lists(KEPT_MESSAGES, reason));
                for (name, field) in fields {
                    let is_leaf = !field.is_object() && !field[0].is_object();
                    let below = match name.as_str() {
                        _ if rule != Rule::ByField => rule,
                        // Left to `text`.
                        "message" if keeps_message => continue,
                        "message" => Rule::HideHere,
                        name if lists(OPAQUE, name) => Rule::HideHere,
                        name if lists(KEPT_WHOLE, name) => Rule::Keep,
                        name if is_leaf && lists(KEPT, name) => Rule::Keep,
                        _ if is_leaf => Rule::HideEverywhere,
                        _ => Rule::ByField,
                    };
                    self.walk(field, below);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// The words of a command line after the program's name.
    pub fn flags(&mut self, line: &[String]) -> Vec<String> {
        let mut result = Vec::new();
        // The command itself stands where a kept value would.
        let mut keeps_next = true;
        for word in line {
            let is_kept = |flag: &str| KEPT_FLAGS.split(' ').any(|ending| flag.ends_with(ending));
            let is_name =
                |flag: &str| flag.bytes().all(|byte| byte == b'-' || byte.is_ascii_lowercase());
            let (flag, value) = word.split_once('=').unwrap_or((word.as_str(), ""));
            let is_flag = flag.starts_with("--") && is_name(flag);
            result.push(match is_flag {
                true if value.is_empty() || is_kept(flag) => word.clone(),
                true => {
                    self.hide(value);
                    format!("{flag}={REDACTED}")
                }
                false if keeps_next => word.clone(),
                false => {
                    self.hide(word);
                    REDACTED.to_owned()
                }
            });
            keeps_next = is_flag && !word.contains('=') && is_kept(flag);
        }
        result
    }

    /// To be called once all objects and flags have been seen.
    pub fn text(&self, text: &str) -> String {
        let pieces = text.split_inclusive(|letter: char| letter.is_whitespace() || letter == '"');
        let text: String = pieces.map(without_credentials).collect();
        let mut result = String::with_capacity(text.len());
        for piece in text.split_inclusive(|letter| !is_in_word(letter)) {
            let word = piece.trim_end_matches(|letter| !is_in_word(letter));
            let is_secret = self.hidden.contains(word) && !self.shown.contains(word);
            result += if is_secret { REDACTED } else { word };
            result += &piece[word.len()..];
        }
        result
    }

    /// [`Self::text`] for each string.
    pub fn strings(&self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.text(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.strings(item)),
            Value::Object(fields) => fields.values_mut().for_each(|field| self.strings(field)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

/// Takes the user and the query out of a word that is a URL. The word may end in its separator.
fn without_credentials(word: &str) -> String {
    let Some((scheme, rest)) = word.split_once("://") else { return word.to_owned() };
    let url = rest.trim_end_matches(|letter: char| letter.is_whitespace() || letter == '"');
    let (user, place) =
        match url.rsplit_once('@').filter(|(_, after)| !after.starts_with("sha256:")) {
            Some((_, place)) => (format!("{REDACTED}@"), place),
            None => (String::new(), url),
        };
    let place =
        place.split_once('?').map_or(place.to_owned(), |(path, _)| format!("{path}?{REDACTED}"));
    format!("{scheme}://{user}{place}{}", &rest[url.len()..])
}

/// Takes the path out of a line about a visitor's request, since webhooks and shared links have their tokens there.
pub fn without_request_path(line: &str) -> String {
    let redacted = || {
        let (request, rest) = line.split_once(" HTTP/")?;
        let (start, place) = request.split_once("://")?;
        let (host, _path) = place.split_once('/')?;
        Some(format!("{start}://{host}/{REDACTED} HTTP/{rest}"))
    };
    redacted().unwrap_or_else(|| line.to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_listed_values_stay_and_hidden_ones_leave_the_messages() {
        let mut pod = json!({
            "metadata": {"name": "checkout", "annotations": {"name": "MARK-1"}, "labels": {"a": "shown"}},
            "spec": {"ofALaterRelease": {"any": ["MARK-2"]}, "containers": [{
                "image": "shop:1",
                "args": ["--password=MARK-3", "checkout"],
                "env": [{"name": "PASSWORD", "value": "letmein"}],
                "livenessProbe": {"httpGet": {"path": "/?MARK-4", "httpHeaders": [{"value": "MARK-5"}]}},
            }]},
            "status": {"containerStatuses": [{
                "state": {"waiting": {"reason": "CrashLoopBackOff", "message": "checkout: MARK-3, letmein"}},
                "lastState": {"terminated": {"reason": "Error", "exitCode": 3, "message": "MARK-6"}},
            }]},
        });
        let mut redactor = Redactor::default();
        redactor.object(&mut pod);
        redactor.strings(&mut pod);
        let text = pod.to_string();
        assert!(!text.contains("MARK") && !text.contains("letmein"), "{text}");
        for kept in ["checkout: REDACTED, REDACTED", "shop:1", "PASSWORD", "shown", ":3"] {
            assert!(text.contains(kept), "{kept}: {text}");
        }
    }

    #[test]
    fn a_visitors_request_loses_its_path() {
        for line in [
            r#"a request met a failure: ::1 "GET http://h:81/@ HTTP/1.1" 502 route=Ingress/a/b"#,
            r#"{"message":"::1 \"POST https://h/@ HTTP/2\" 200"}"#,
            "cannot pull https://registry.test/v2/app",
        ] {
            let logged = line.replace('@', "hook/MARK/https://a.test/?...");
            assert_eq!(without_request_path(&logged), line.replace('@', REDACTED));
        }
    }

    #[test]
    fn flags_and_urls_lose_their_credentials() {
        let mut redactor = Redactor::default();
        let line =
            "server --token MARK-1 --new=MARK-2 --nodes 3 --ingress --server=https://u:p@h/a?b=c";
        let line = redactor.flags(&line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        assert_eq!(
            redactor.text(&(line.join(" ") + " MARK-1.")),
            "server --token REDACTED --new=REDACTED --nodes 3 --ingress \
             --server=https://REDACTED@h/a?REDACTED REDACTED."
        );
    }
}
