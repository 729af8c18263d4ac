//! The Container Device Interface, for a runtime that does not know it: files on the node say what a
//! container needs for a device such as `example.com/gpu=0`.

use std::path::{Path, PathBuf};

use base::order::CollectOrdered;
use objects::decode::{Format, decode};
use objects::fields::{at, items, text, text_or};
use serde_json::Value;

use crate::checkpoint::entries;
use crate::runtime::{ContainerConfig, Device, Hook, HookStage, Mount};

/// Prefix of annotations that list devices, as older plug-ins set them.
const ANNOTATION: &str = "cdi.k8s.io/";
/// Longest time of a hook. Meanwhile the pod's shim serves nobody, and the runtime waits a minute for a start.
const HOOK_TIMEOUT_SECONDS: u32 = 30;

/// Replaces the container's CDI devices by their edits. Later directories win. Blocking.
pub fn inject(directories: &[PathBuf], config: &mut ContainerConfig) -> Result<(), String> {
    let lists = config.annotations.iter().filter(|(key, _)| key.starts_with(ANNOTATION));
    let annotated = lists.flat_map(|(_, list)| list.split(',')).map(str::to_owned);
    let names = annotated.chain(config.cdi_devices.drain(..)).collect_set();
    if names.is_empty() {
        return Ok(());
    }
    let mut specs = Vec::new();
    for directory in directories.iter().rev() {
        match entries(directory) {
            Ok(files) => specs.extend(files.iter().filter_map(|file| read(file))),
            Err(error) => tracing::warn!(%error, "CDI files not listed"),
        }
    }
    for name in names {
        let missing =
            || format!("unresolvable CDI device {name}: no file in {directories:?} has it");
        for part in find(&specs, &name).ok_or_else(missing)? {
            edit(&part["containerEdits"], config).map_err(|what| {
                format!("CDI device {name} has {what}, which this runtime does not apply")
            })?;
        }
    }
    Ok(())
}

fn read(file: &Path) -> Option<Value> {
    file.extension().filter(|extension| *extension == "json" || *extension == "yaml")?;
    let content = base::textfile::read(file).map_err(|error| error.to_string());
    let spec = content
        .and_then(|text| decode(Format::Yaml, text.as_bytes()).map_err(|error| error.to_string()));
    let spec =
        spec.inspect_err(|error| tracing::warn!(file = %file.display(), error, "invalid CDI file"));
    Some(spec.ok()?.object)
}

/// The file, with the edits for all its devices, and the device.
fn find<'a>(specs: &'a [Value], name: &str) -> Option<[&'a Value; 2]> {
    let (kind, name) = name.split_once('=')?;
    let mut specs = specs.iter().filter(|spec| spec["kind"] == kind);
    specs.find_map(|spec| {
        Some([spec, items(spec, "devices").iter().find(|one| one["name"] == name)?])
    })
}

/// Idempotent. The error names what cannot be applied.
fn edit(edits: &Value, config: &mut ContainerConfig) -> Result<(), &'static str> {
    let is_set = |field: &&str| {
        at(edits, field).is_some_and(Value::is_object) || !items(edits, field).is_empty()
    };
    ["intelRdt", "netDevices"].into_iter().find(is_set).map_or(Ok(()), Err)?;
    for (name, value) in
        items(edits, "env").iter().filter_map(|entry| entry.as_str()?.split_once('='))
    {
        config.env.retain(|(known, _)| known != name);
        // Upstream's tests of DRA do not find a variable in the last line of `env`.
        config.env.insert(0, (name.to_owned(), value.to_owned()));
    }
    for node in items(edits, "deviceNodes") {
        let path = text(node, "path");
        config.devices.retain(|known| known.container_path != Path::new(path));
        config.devices.push(Device {
            host_path: node["hostPath"].as_str().unwrap_or(path).into(),
            container_path: path.into(),
            permissions: text_or(node, "permissions", "rwm").to_owned(),
        });
    }
    for mount in items(edits, "mounts") {
        if !matches!(text(mount, "type"), "" | "bind" | "none") {
            return Err("mounts other than bind mounts");
        }
        let container_path = PathBuf::from(text(mount, "containerPath"));
        config.mounts.retain(|known| known.container_path != container_path);
        let readonly = items(mount, "options").iter().any(|option| option == "ro");
        let bound = Mount::bind(text(mount, "hostPath"), container_path);
        config.mounts.push(Mount { readonly, ..bound });
    }
    for entry in items(edits, "hooks") {
        let hook = hook(entry)?;
        if !config.hooks.contains(&hook) {
            config.hooks.push(hook);
        }
    }
    let groups = &mut config.security.supplemental_groups;
    for group in items(edits, "additionalGids").iter().filter_map(Value::as_i64) {
        if group > 0 && !groups.contains(&group) {
            groups.push(group);
        }
    }
    Ok(())
}

fn hook(entry: &Value) -> Result<Hook, &'static str> {
    let stage = HookStage::ALL.into_iter().find(|stage| entry["hookName"] == stage.name());
    let path = Some(Path::new(text(entry, "path"))).filter(|path| path.is_absolute());
    let words = |field| items(entry, field).iter().map(word).collect();
    let timeout = entry["timeout"].as_u64().and_then(|seconds| u32::try_from(seconds).ok());
    Ok(Hook {
        stage: stage.ok_or("a hook at startContainer or at an unknown stage")?,
        path: path.ok_or("a hook without an absolute path")?.to_owned(),
        args: words("args"),
        env: words("env"),
        timeout_seconds: timeout
            .filter(|seconds| (1..HOOK_TIMEOUT_SECONDS).contains(seconds))
            .unwrap_or(HOOK_TIMEOUT_SECONDS),
    })
}

/// YAML reads an unquoted `755` as a number.
fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPEC: &str = "
kind: example.com/gpu
containerEdits:
  env: [A=all]
  mounts: [{hostPath: /h, containerPath: /c, options: [ro]}]
  hooks: [{hookName: createContainer, path: /hook, args: [hook, 755]}]
devices:
- {name: a, containerEdits: {deviceNodes: [{path: /dev/a}]}}
- {name: b, containerEdits: {env: [A=b=1], additionalGids: [0, 44]}}
- {name: c, containerEdits: {hooks: [{hookName: startContainer, path: /hook}]}}
- {name: d, containerEdits: {hooks: [{hookName: poststop, path: hook}]}}";

    #[test]
    fn edits_are_applied_once_or_refused() {
        let directory = tempfile::tempdir().expect("a directory");
        std::fs::write(directory.path().join("gpu.yaml"), SPEC).expect("written");
        std::fs::write(directory.path().join("broken.json"), "{").expect("written");
        let injected = |names: &str| {
            let cdi_devices = names.chars().map(|name| format!("example.com/gpu={name}")).collect();
            let mut config = ContainerConfig { cdi_devices, ..ContainerConfig::default() };
            inject(&[directory.path().to_owned()], &mut config).map(|()| config)
        };
        let config = injected("ab").expect("both are known");
        assert_eq!(config.env, [("A".to_owned(), "b=1".to_owned())]);
        assert!(matches!(config.mounts[..], [Mount { readonly: true, .. }]));
        assert_eq!(config.devices[0].host_path, Path::new("/dev/a"));
        assert_eq!(config.security.supplemental_groups, [44]);
        let [hook] = &config.hooks[..] else { panic!("{:?}", config.hooks) };
        assert_eq!(
            (hook.stage, hook.args.join(" ")),
            (HookStage::CreateContainer, "hook 755".into())
        );
        assert!(injected("c").is_err_and(|error| error.contains("startContainer")));
        assert!(injected("d").is_err_and(|error| error.contains("absolute path")));
        assert!(injected("x").is_err_and(|error| error.contains("unresolvable")));
    }
}
