//! The property that every setting resolves to the same value in each of its spellings, for every role.
//!
//! The settings come from their declarations, so a new one is covered at once.

use std::path::Path;

use clap::error::ErrorKind;
use clap::{Arg, Command};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::json;

use super::native::{self, Shape};
use super::{for_service, resolve};
use crate::kinds::{Kind, is};
use crate::{Key, Record, Role, Values};

/// Each setting takes at least one of these.
const SAMPLES: &str = "7 latest 90s 2h true false a a=b a=b:NoSchedule 10.1.0.0/16 10.0.0.9 https://a:1 a.lan:1 8080:80 \
    31000-31999 64MiB hollow RSA-2048 VersionTLS13 TLS_AES_128_GCM_SHA256 unix:///s a=/bin/sh cpu=1 0=60 \
    memory.available<1Gi memory.available=1Gi memory.available=9s a.lan=https://b proxy-mode=ipvs net.a @daily vxlan \
    a@b.org";
const PROVIDERS: &str = "{apiVersion: kubelet.config.k8s.io/v1, kind: CredentialProviderConfig, providers: [{name: p, \
    matchImages: [a.lan], defaultCacheDuration: 1m, apiVersion: credentialprovider.kubelet.k8s.io/v1}]}";

fn settings(command: &Command) -> impl Iterator<Item = (&str, &Arg)> {
    let is_source = |name: &str| {
        matches!(name, "config" | "k3s-dir" | "kubelet-config" | "kubelet-env-file")
            || name.ends_with("-arg") && name != "kube-proxy-arg"
    };
    let named = command.get_arguments().filter_map(|flag| Some((flag.get_long()?, flag)));
    named.filter(move |(name, flag)| !is_source(name) && !flag.is_hide_set())
}

/// A value that the setting takes. `HERE` stands for the way to the directory with the file `in`.
fn sample(flag: &Arg, random: &mut StdRng) -> String {
    let mut alone =
        Command::new("alone").arg(Arg::new("value").value_parser(flag.get_value_parser().clone()));
    let mut is_taken = |text: &String| {
        let refusal =
            alone.try_get_matches_from_mut(["alone", text]).err().map(|error| error.kind());
        !matches!(refusal, Some(ErrorKind::ValueValidation | ErrorKind::InvalidValue))
    };
    match Kind::of(flag) {
        _ if !flag.get_action().takes_values() => "true".to_owned(),
        _ if flag.get_id() == "mount" => "HERE/in:/in".to_owned(),
        kind if kind.is_path() || kind == Kind::Image => "HERE/in".to_owned(),
        _ => {
            let listed =
                flag.get_possible_values().into_iter().map(|one| one.get_name().to_owned());
            let all = SAMPLES.split(' ').map(str::to_owned).chain(listed).filter(&mut is_taken);
            Vec::from_iter(all)
                .choose(random)
                .unwrap_or_else(|| panic!("no sample fits {}", flag.get_id()))
                .clone()
        }
    }
}

fn read(role: Role, words: &[String], directory: &Path) -> Values {
    Values::read(&role.command(), words, directory)
        .unwrap_or_else(|error| panic!("{words:?}: {error}"))
}

/// The command lines for `root` that say the same. Their files lie in `root/project`, beside the file `in`.
fn spellings(flag: &Arg, name: &str, value: &str, root: &Path) -> anyhow::Result<Vec<Vec<String>>> {
    let (typed, filed) = (value.replace("HERE", "project"), value.replace("HERE", "."));
    let (mut lines, mut documents) = (Vec::new(), Vec::new());
    for name in flag.get_all_aliases().unwrap_or_default().into_iter().chain([name]) {
        lines.push(match flag.get_action().takes_values() {
            false => vec![format!("--{name}")],
            true if flag.is_require_equals_set() => vec![format!("--{name}={typed}")],
            true => vec![format!("--{name}"), typed.clone()],
        });
        documents.push(json!({"flags": {name: filed}}));
    }
    for (path, _) in native::fields().iter().filter(
        |(_, shape)| matches!(shape, Shape::One(own) | Shape::Each(own) if own.name() == name),
    ) {
        documents.push(path.rsplit('.').fold(json!(filed), |inner, key| json!({key: inner})));
    }
    let declares = |part: fn(Command) -> Command| {
        part(Command::new("part")).get_arguments().any(|own| own.get_long() == Some(name))
    };
    for (is_own, argument, section) in [
        (
            declares(<crate::api::access::AccessOptions as clap::Args>::augment_args),
            "kube-apiserver-arg",
            "apiServer",
        ),
        (
            declares(<crate::kubelet::common::CommonOptions as clap::Args>::augment_args),
            "kubelet-arg",
            "kubelet",
        ),
    ] {
        lines.extend(is_own.then(|| vec![format!("--{argument}"), format!("{name}={typed}")]));
        documents.extend(is_own.then(|| json!({section: {"args": {name: filed}}})));
    }
    for (number, mut document) in documents.into_iter().enumerate() {
        document["apiVersion"] = super::native::API_VERSION.into();
        document["kind"] = "Cluster".into();
        std::fs::write(root.join(format!("project/{number}")), document.to_string())?;
        lines.push(vec![format!("--config=project/{number}")]);
    }
    Ok(lines)
}

#[test]
#[ignore = "takes long"]
fn every_spelling_of_a_setting_resolves_alike_also_in_a_unit_and_from_the_record()
-> anyhow::Result<()> {
    let seed = std::env::var("CORACLE_SEED").map_or(Ok(1), |seed| seed.parse())?;
    let (mut random, root, elsewhere) =
        (StdRng::seed_from_u64(seed), tempfile::tempdir()?, Path::new("/"));
    let (root, project) = (root.path(), root.path().join("project"));
    std::fs::create_dir(&project)?;
    std::fs::write(project.join("in"), PROVIDERS)?;
    for role in Role::WITH_DIRECTORY {
        for (name, flag) in settings(&role.command()) {
            // Typed for a new server, these flags also bring k3s's defaults.
            if role == Role::Server && name.starts_with("write-kubeconfig-") {
                continue;
            }
            let value = sample(flag, &mut random);
            // A file has another default for it.
            let runtime = Vec::from_iter((name != "runtime").then(|| "--runtime=none".to_owned()));
            let mut expected = Record { role, values: read(role, &runtime, elsewhere) };
            expected.values.add(
                flag,
                &value.replace("HERE", &project.to_string_lossy()),
                elsewhere,
            );
            for line in spellings(flag, name, &value, root)? {
                let case = format!("seed {seed}: {role:?} {name}={value} as {line:?}");
                let given = read(role, &[line, runtime.clone()].concat(), root);
                let (resolved, unit) = for_service(role, given, root, |_| Ok(())).expect(&case);
                assert_eq!(resolved.record, expected, "{case}");
                for words in [unit.words(), resolved.record.values.words()] {
                    assert_eq!(
                        resolve(role, read(role, &words, elsewhere), elsewhere)?.record,
                        expected,
                        "{case}"
                    );
                }
            }
            expected.write(root)?;
            if Kind::of(flag) == Kind::Secret {
                expected.values.take(Key::unchecked(name));
            }
            if name == "data-dir" {
                // A record that lies elsewhere than it says was moved, and follows its directory.
                expected.values.set(Key::unchecked(name), Kind::Directory, root.display());
            }
            let recorded = Record::of_directory(root)?.expect("written");
            assert_eq!(
                recorded.values.by_name.get(name),
                expected.values.by_name.get(name),
                "{name}"
            );
        }
    }
    Ok(())
}

#[test]
fn every_path_has_a_type_that_tells_its_use() {
    for role in Role::WITH_DIRECTORY.into_iter().chain([Role::Test]) {
        for (name, flag) in settings(&role.command()) {
            let form = flag
                .get_value_names()
                .into_iter()
                .flatten()
                .next()
                .map_or("", |form| form.as_str());
            let is_typed = Kind::of(flag).is_path();
            assert!(!is::<std::path::PathBuf>(flag), "--{name}");
            assert!(is_typed || !form.starts_with("FILE") && !form.starts_with("DIR"), "--{name}");
        }
    }
}

#[test]
fn every_switch_is_turned_off_over_a_file_also_in_a_unit_and_over_a_record() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let root = directory.path();
    for role in Role::WITH_DIRECTORY {
        let command = role.command();
        for (name, flag) in settings(&command).filter(|(_, flag)| crate::switches::is_switch(flag))
        {
            let key = Key::from_flag(flag);
            let file =
                json!({"apiVersion": super::API_VERSION, "kind": "Cluster", "flags": {name: true}});
            std::fs::write(root.join("file"), file.to_string())?;
            let given = read(role, &["--config=file".to_owned(), key.flag(false)], root);
            let (resolved, unit) = for_service(role, given, root, |_| Ok(()))?;
            let restarted = resolve(role, read(role, &unit.overriding_words(), root), root)?;
            let mut recorded = read(role, &[key.flag(true)], root);
            assert!(recorded.has(key), "{name}");
            recorded.overlay(resolved.record.values.clone());
            for mut values in [resolved.record.values, restarted.record.values, recorded] {
                if let Some(opposite) = key.opposite() {
                    assert!(values.take(opposite).is_some(), "{name}");
                }
                let expected = json!({"runtime": {"kind": "plain", "items": ["containers"]}});
                assert_eq!(serde_json::to_value(values)?, expected, "{role:?} {name}");
            }
        }
    }
    Ok(())
}

#[test]
fn a_switch_overrides_its_opposite_and_its_dependants_in_a_file_and_a_record() -> anyhow::Result<()>
{
    let directory = tempfile::tempdir()?;
    let root = directory.path();
    for (flags, given, expected) in [
        ("helm-charts: false", "--helm-charts=true", "--helm-charts"),
        ("helm-charts: true", "--no-helm-charts", "--no-helm-charts"),
        ("ingress: true, ingress-http-port: 81", "--ingress=false", ""),
        ("gateway: true, gateway-port: 82, ingress-http-port: 81", "--gateway=false", ""),
        ("registry: true, registry-port: 83", "--registry=false", ""),
        (
            "ingress: true, gateway: true, ingress-http-port: 81",
            "--ingress=false",
            "--gateway --ingress-http-port=81",
        ),
    ] {
        let file = format!("apiVersion: {}\nkind: Cluster\nflags: {{{flags}}}", super::API_VERSION);
        std::fs::write(root.join("file"), file)?;
        let words = ["--config=file".to_owned(), given.to_owned()];
        let over_file = resolve(Role::Up, read(Role::Up, &words, root), root)?.record.values;
        let mut recorded =
            resolve(Role::Up, read(Role::Up, &words[..1], root), root)?.record.values;
        recorded.overlay(read(Role::Up, &words[1..], root));
        for mut values in [over_file, recorded] {
            values.take(crate::key!("runtime"));
            assert_eq!(values.words().join(" "), expected, "{given} over {flags}");
        }
    }
    Ok(())
}

#[test]
fn a_unit_with_an_empty_flag_follows_its_file_in_all_else() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let root = directory.path();
    let write = |pods: u32| {
        let flags = json!({"allowed-unsafe-sysctls": "net.a", "max-pods": pods});
        let file = json!({"apiVersion": super::API_VERSION, "kind": "Cluster", "flags": flags});
        std::fs::write(root.join("file"), file.to_string())
    };
    for role in Role::WITH_DIRECTORY {
        write(50)?;
        let words = ["--config=file", "--kubelet-arg=allowed-unsafe-sysctls="].map(str::to_owned);
        let (_, unit) = for_service(role, read(role, &words, root), root, |_| Ok(()))?;
        write(60)?;
        let restarted =
            resolve(role, read(role, &unit.overriding_words(), root), root)?.record.values;
        assert_eq!(restarted.get(crate::key!("max-pods")), Some("60"), "{role:?}");
        assert!(!restarted.has(crate::key!("allowed-unsafe-sysctls")), "{role:?}");
    }
    Ok(())
}
