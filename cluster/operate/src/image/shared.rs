//! `coracle image store`: the images that a user's clusters share.

use std::collections::HashMap;

use container_runtime::image::Store;
use container_runtime::image::shared::{SharedImage, Unwanted};
use local::choice::Places;
use local::data_dir::images_path;
use local::output::{self, OutputFlag};
use run_process::host::rootless;
use serde_json::{Value, json};
use settings::node::shared_images;

use super::list::names;

pub(super) fn run(prune: bool, format: OutputFlag) -> anyhow::Result<()> {
    let (places, place) = (Places::of_user()?, shared_images::of_user()?);
    // No cluster's pods are there, so it is a new namespace.
    rootless::enter_for_files(&place);
    let mut stores = Vec::new();
    for name in local::files::names(&place)? {
        stores.push(Store::shared_at(place.join(name)));
    }
    let total = || stores.iter().map(Store::total_bytes).sum::<u64>();
    if prune {
        let before = total();
        for store in &stores {
            for image in store.trim(Unwanted::All)? {
                eprintln!("removed {}", names(&image));
            }
            store.tidy()?;
            note_vanished(store)?;
        }
        eprintln!("freed {}", output::size(before.saturating_sub(total())));
    }
    let owners = owners(&places)?;
    let (mut objects, mut rows) = (Vec::<Value>::new(), Vec::new());
    for store in &stores {
        let all = store.shared_images()?;
        let sizes = store.disk_bytes(&Vec::from_iter(all.iter().map(|one| one.image.clone())))?;
        for (SharedImage { image, is_used }, bytes) in all.iter().zip(sizes) {
            let clusters = owners.get(&image.id).cloned().unwrap_or_default();
            let nobody = if *is_used { "<in use>" } else { "<none>" };
            let users = if clusters.is_empty() { nobody.to_owned() } else { clusters.join(", ") };
            rows.push(vec![names(image), output::size(bytes), users]);
            objects.push(json!({
                "id": image.id, "references": image.references, "diskBytes": bytes, "clusters": clusters,
                "inUse": is_used,
            }));
        }
    }
    if format.is_json() {
        return output::json(&objects);
    }
    output::table(&["IMAGE", "ON DISK", "CLUSTERS"], rows);
    println!("{} in {}", output::size(total()), place.display());
    Ok(())
}

/// The names of the user's clusters by the ids of their images. A cluster that has moved away is not among them.
fn owners(places: &Places) -> anyhow::Result<HashMap<String, Vec<String>>> {
    let mut owners: HashMap<String, Vec<String>> = HashMap::new();
    for cluster in places.list()? {
        let images = images_path(&cluster.data_dir);
        if shared_images::linked(&cluster.data_dir).is_none() || !images.exists() {
            continue;
        }
        let title = cluster.name.unwrap_or_else(|| cluster.data_dir.display().to_string());
        for image in Store::open(images)?.list()? {
            owners.entry(image.id).or_default().push(title.clone());
        }
    }
    Ok(owners)
}

fn note_vanished(store: &Store) -> anyhow::Result<()> {
    for cluster in store.vanished_clusters()? {
        let data_dir = cluster.root.ancestors().nth(2).unwrap_or(&cluster.root);
        eprintln!(
            "note: the images that Coracle 0.3.0 has imported stay, because its cluster in {} may have moved; once you \
             have started or deleted that cluster, remove {}",
            data_dir.display(),
            cluster.link.display()
        );
    }
    Ok(())
}
