//! The list of a store's images.

use container_runtime::image::ImageRecord;
use local::output::{self, OutputFlag};
use serde_json::json;

pub(super) fn names(image: &ImageRecord) -> String {
    match image.references.as_slice() {
        [] => image.id.clone(),
        references => references.join(", "),
    }
}

pub(super) fn list(images: &[ImageRecord], format: OutputFlag) -> anyhow::Result<()> {
    if format.is_json() {
        let object = |image: &ImageRecord| {
            json!({
                "id": image.id,
                "references": image.references,
                "digests": image.digests,
                "sizeBytes": image.size_bytes,
            })
        };
        return output::json(&images.iter().map(object).collect::<Vec<_>>());
    }
    let mut table = comfy_table::Table::new();
    table.load_preset(comfy_table::presets::NOTHING);
    table.set_header(["IMAGE", "ID", "SIZE"]);
    for image in images {
        let id = image.id.trim_start_matches("sha256:");
        let mib = image.size_bytes as f64 / (1024.0 * 1024.0);
        let short = id.get(..12).unwrap_or(id).to_owned();
        table.add_row([names(image), short, format!("{mib:.1} MiB")]);
    }
    println!("{table}");
    Ok(())
}
