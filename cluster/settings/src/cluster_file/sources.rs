//! The sources of settings, and their precedence.

use std::path::Path;

use local::exit::Usage;

use super::conventions::Conventions;
use super::flags::Flags;
use super::parts::is_shared;
use super::translation::{is_cluster, is_of_kind, source, translate};
use crate::declaration::Declared;
use crate::flags::name_and_value;
use crate::kinds::{Input, OptionalInput};
use crate::upstream::Part;
use crate::{Key, Record, Role, Values, key, keys};

const ARGUMENTS: [Key; 4] =
    keys!["kubelet-arg", "kube-apiserver-arg", "kube-controller-manager-arg", "kube-scheduler-arg"];

/// The flags that [`resolve`] replaces with the settings that they stand for.
#[derive(Clone, Debug, Declared)]
#[setting(scope = Machine)]
#[expect(dead_code, reason = "`resolve` takes these flags by their keys")]
pub struct Sources {
    /// The cluster's settings as a coracle.yaml or in kind's format, - for standard input; flags override it
    #[arg(long, value_name = "FILE")]
    #[setting(topic = Cluster, common(Up, Server, Test))]
    config: Option<Input>,
    #[command(flatten)]
    kubelet: KubeletSources,
    /// A flag of kube-apiserver, such as oidc-client-id=kubectl; may be repeated
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    #[setting(topic = ControlPlane)]
    kube_apiserver_arg: Vec<String>,
    /// A flag of kube-controller-manager, such as node-monitor-grace-period=20s; may be repeated
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    #[setting(topic = ControlPlane)]
    kube_controller_manager_arg: Vec<String>,
    /// A flag of kube-scheduler, such as config=scheduler.yaml; may be repeated
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    #[setting(topic = ControlPlane)]
    kube_scheduler_arg: Vec<String>,
}

#[derive(Clone, Debug, Declared)]
#[setting(scope = Machine, topic = Nodes)]
#[expect(dead_code, reason = "`resolve` takes these flags by their keys")]
pub struct KubeletSources {
    /// A KubeletConfiguration; flags override it
    #[arg(long, value_name = "FILE")]
    #[setting(file = One("kubelet.configFile"))]
    kubelet_config: Option<Input>,
    /// File with the kubelet's flags in KUBELET_*_ARGS, as kubeadm-flags.env; may be missing or repeated
    #[arg(long, value_name = "FILE")]
    kubelet_env_file: Vec<OptionalInput>,
    /// A flag of the kubelet, such as max-pods=250; may be repeated
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    kubelet_arg: Vec<String>,
}

#[derive(Debug, Default)]
pub struct Resolved {
    pub record: Record,
    /// Name of the cluster, if its file has one.
    pub name: Option<String>,
    /// Settings that have no effect here.
    pub warnings: Vec<String>,
    /// kind's conventions, if the file is kind's. [`Self::prepare`] applies and clears them.
    pub conventions: Option<Conventions>,
    /// kind's node images and the feature gates, until the version is settled.
    pub(super) images: Vec<String>,
    pub(super) gates: findings::Gates,
    /// The settings that k3s's variables have given, which a service does not inherit.
    pub(super) of_variables: Values,
    /// The flags that a source with precedence has given an empty value.
    pub(super) unset: Vec<String>,
}

impl Resolved {
    pub fn warn(&self) {
        self.warnings
            .iter()
            .for_each(|warning| eprintln!("warning: {}", local::output::error_text(&warning)));
    }

    /// Adds the settings that `fill` finds and that are still open. `origin` begins each message.
    pub(super) fn add_below(
        &mut self,
        origin: &str,
        directory: &Path,
        fill: impl FnOnce(&mut Flags),
    ) -> Result<(), Usage> {
        let mut flags =
            Flags::new(self.record.role, directory).yielding_to(self.record.values.clone());
        fill(&mut flags);
        self.merge_below(origin, flags)
    }

    fn merge_below(&mut self, origin: &str, mut flags: Flags) -> Result<(), Usage> {
        let unset_above = std::mem::take(&mut self.unset);
        flags.unset.extend_from_slice(&unset_above);
        self.gates.append(origin, flags.take_gates());
        self.unset.clone_from(&flags.unset);
        let outcome = flags.finish();
        let warnings = outcome.verdict.map_err(|refusals| Usage(format!("{origin}{refusals}")))?;
        self.warnings.extend(warnings.iter().map(|warning| format!("{origin}{warning}")));
        let above = std::mem::replace(&mut self.record.values, outcome.values);
        for name in unset_above.iter().filter(|name| !is_shared(name)) {
            self.record.values.take(Key::unchecked(name));
        }
        self.record.values.yield_to(&above);
        self.record.values.append(above);
        Ok(())
    }

    /// `given` with the settings that these flags of it stand for.
    fn expanding(
        role: Role,
        mut given: Values,
        names: &[Key],
        env_files: &[String],
        directory: &Path,
    ) -> Result<Self, Usage> {
        let found =
            Vec::from_iter(names.iter().filter_map(|name| Some((*name, given.take(*name)?))));
        let mut resolved = Self { record: Record { role, values: given }, ..Self::default() };
        resolved.add_kubelet_env(env_files)?;
        if !found.is_empty() {
            resolved.add_below("", directory, |flags| {
                for (name, items) in found {
                    items.iter().for_each(|item| flags.add(&format!("--{name}"), name, item));
                }
            })?;
        }
        Ok(resolved)
    }
}

/// The settings of flags that were typed in `directory`. Plain flags win over the components' own, those over
/// `--kubelet-config`, and all over `--config`.
pub fn resolve(role: Role, given: Values, directory: &Path) -> Result<Resolved, Usage> {
    let mut resolved = read_sources(role, given, directory, &config_text)?;
    resolved.settle_own_version().map(|()| resolved)
}

/// The text of the file of `--config`. k3s's file may be missing if its folder of drop-ins exists.
pub fn config_text(file: &Path) -> Result<String, Usage> {
    if has_only_folder(file) { Ok(String::new()) } else { source(file) }
}

pub(super) fn read_sources(
    role: Role,
    given: Values,
    directory: &Path,
    read_config: &dyn Fn(&Path) -> Result<String, Usage>,
) -> Result<Resolved, Usage> {
    let mut resolved = merge_sources(role, given, directory, read_config)?;
    // The paths of k3s and kind need not suit this host. Elsewhere the record may have the other half, so the start warns.
    let is_k3s = role == Role::Server && resolved.record.values.has(key!("k3s-parts"));
    if is_k3s || resolved.conventions.is_some() {
        resolved.warnings.extend(super::drop_idle_audit(&mut resolved.record));
    }
    Ok(resolved)
}

fn merge_sources(
    role: Role,
    mut given: Values,
    directory: &Path,
    read_config: &dyn Fn(&Path) -> Result<String, Usage>,
) -> Result<Resolved, Usage> {
    let file = given.take(key!("config")).and_then(|mut files| files.pop());
    let mut names = [&keys!["kubelet-config"], &ARGUMENTS[..]].concat();
    if role == Role::Test {
        if file.as_deref() == Some("-") {
            return Err(Usage(
                "--config: standard input has another use here; give a file".to_owned(),
            ));
        }
        // The parts' structs bring some along, which get the warning as they do in a file.
        names.extend(crate::test_cluster::ignored());
    }
    let env_files = given.take(key!("kubelet-env-file")).unwrap_or_default();
    #[cfg(feature = "node")]
    let mut of_k3s = super::k3s::Dialect::take(role, &mut given);
    #[cfg(feature = "node")]
    let file = file.or_else(|| of_k3s.file_of_variable());
    let mut resolved = Resolved::expanding(role, given, &names, &env_files, directory)?;
    if let Some(file) = file.as_deref() {
        let text = read_config(Path::new(file))?;
        #[cfg(feature = "node")]
        if super::k3s::is_its_file(&text, Path::new(file)) {
            of_k3s.read_file(Path::new(file), &text)?;
            return of_k3s.resolve(Some(file), &mut resolved).map(|()| resolved);
        }
        read_file(file, &text, directory, &mut resolved)?;
    }
    #[cfg(feature = "node")]
    of_k3s.resolve(file.as_deref(), &mut resolved)?;
    Ok(resolved)
}

#[cfg_attr(not(feature = "node"), expect(unused_variables))]
fn has_only_folder(file: &Path) -> bool {
    #[cfg(feature = "node")]
    return super::k3s::has_only_folder(file);
    #[cfg(not(feature = "node"))]
    false
}

fn read_file(
    file: &str,
    text: &str,
    directory: &Path,
    resolved: &mut Resolved,
) -> Result<(), Usage> {
    let (role, path, origin) =
        (resolved.record.role, Path::new(file), format!("--config {file}: "));
    if role == Role::Agent && !is_cluster(text) {
        let document = crate::kubelet::config_file::parse(text);
        let document = document.map_err(|fault| Usage(format!("{origin}{fault:#}")))?;
        return resolved
            .add_below(&origin, directory, |flags| flags.add_kubelet_document("", document, path));
    }
    translate(text, path, directory, resolved)?;
    if role == Role::Server && resolved.name.is_some() {
        resolved.warnings.push("the file's name has no effect on a server".to_owned());
    }
    Ok(())
}

/// The resolved settings, and those for a unit. The unit keeps the names of files, so that each start reads them,
/// unless they mean the same only here and now: a pipe, or kind's file with paths from the working directory.
///
/// `fit` applies kind's conventions.
pub fn for_service(
    role: Role,
    given: Values,
    directory: &Path,
    fit: impl FnOnce(&mut Resolved) -> anyhow::Result<()>,
) -> anyhow::Result<(Resolved, Values)> {
    let mut resolved = resolve(role, given.clone(), directory)?;
    fit(&mut resolved)?;
    resolved.conventions.iter().try_for_each(Conventions::check_without_isolation)?;
    let is_lasting = |file: &str| {
        has_only_folder(Path::new(file))
            || !crate::kinds::is_stream(Path::new(file))
                && Path::new(file).is_file()
                && base::textfile::read(Path::new(file)).is_ok_and(|text| !is_of_kind(&text))
    };
    let files = keys!["config", "kubelet-config"];
    if files.iter().filter_map(|name| given.get(*name)).all(is_lasting) {
        let mut kept =
            Resolved::expanding(role, given.clone(), &ARGUMENTS, &[], directory)?.record.values;
        // No setting stands for an empty flag, which has to win over the files at each start.
        kept.append(given.with_items(|key, item| {
            let (name, value) = name_and_value(item);
            ARGUMENTS.contains(&key)
                && Part::of_flag(key).is_some_and(|part| part.is_unset(name, value))
        }));
        kept.overlay(resolved.of_variables.clone());
        return Ok((resolved, kept));
    }
    let kept = resolved.record.values.clone().without_switched_off();
    Ok((resolved, kept))
}
