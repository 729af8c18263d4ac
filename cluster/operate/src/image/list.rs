//! The list of a store's images.

use container_runtime::image::{ImageRecord, Store};
use local::output::{self, OutputFlag};
use serde_json::json;

pub(super) fn names(image: &ImageRecord) -> String {
    match image.references.as_slice() {
        [] => image.id.clone(),
        references => references.join(", "),
    }
}

/// `store` is `None` if the cluster has never had an image.
pub(super) fn list(store: Option<Store>, format: OutputFlag) -> anyhow::Result<()> {
    let mut images = Vec::new();
    if let Some(store) = store {
        let records = store.list()?;
        images.extend(store.disk_bytes(&records)?.into_iter().zip(records));
    }
    if format.is_json() {
        let object = |(disk_bytes, image): &(u64, ImageRecord)| {
            json!({
                "id": image.id,
                "references": image.references,
                "digests": image.digests,
                "sizeBytes": image.size_bytes,
                "diskBytes": disk_bytes,
            })
        };
        return output::json(&images.iter().map(object).collect::<Vec<_>>());
    }
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::NOTHING);
    table.set_header(["IMAGE", "ID", "SIZE", "ON DISK"]);
    let mib = |bytes: u64| format!("{:.1} MiB", bytes as f64 / (1024.0 * 1024.0));
    for (disk_bytes, image) in &images {
        let id = image.id.trim_start_matches("sha256:");
        let short = id.get(..12).unwrap_or(id).to_owned();
        table.add_row([names(image), short, mib(image.size_bytes), mib(*disk_bytes)]);
    }
    println!("{table}");
    Ok(())
}
