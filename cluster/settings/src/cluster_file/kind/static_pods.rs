//! kubeadm's directory of patches for the pods of the control plane, which are no pods here.

use std::path::Path;

use crate::cluster_file::flags::Flags;

/// Most files that are looked at. kubeadm has five targets.
const MAX_PATCHES: usize = 100;

/// Patches of resources, probes and the like get the warning. One that may set a flag is refused.
pub(super) fn judge(field: &str, directory: &Path, flags: &mut Flags) {
    let files = match local::files::names(directory) {
        Ok(names) if names.len() <= MAX_PATCHES => names,
        Ok(_) => return flags.findings.refuse(field, format!("it has over {MAX_PATCHES} files")),
        Err(error) => return flags.findings.refuse(field, format!("{error:#}")),
    };
    let sets_flags = |name: &&String| {
        let text = base::textfile::read(&directory.join(name)).ok();
        name.starts_with("kubeletconfiguration")
            || text.is_none_or(|text| ["command", "args"].iter().any(|word| text.contains(word)))
    };
    match files.iter().find(sets_flags) {
        Some(name) => flags.findings.refuse(
            field,
            format!("{name} may set flags; put them into extraArgs or a KubeletConfiguration"),
        ),
        None => flags.findings.ignore(field),
    }
}
