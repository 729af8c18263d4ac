//! AlwaysPullImages: no pod uses an image that another's credentials have put on the node.

use objects::fields::{items, items_mut, text};
use objects::validation::FieldError;
use resources::Status;
use serde_json::Value;

use super::{Lister, Request};

const LISTS: [&str; 3] = ["spec.initContainers", "spec.containers", "spec.ephemeralContainers"];

fn images(pod: &Value) -> impl Iterator<Item = &str> {
    LISTS.iter().flat_map(|list| items(pod, list)).map(|container| text(container, "image"))
}

fn has_new_image(request: &Request<'_>) -> bool {
    let pod = request.object.as_deref().filter(|_| request.is("", "pods"));
    let is_old = |image| request.old.into_iter().flat_map(images).any(|old| old == image);
    pod.is_some_and(|pod| !images(pod).all(is_old))
}

pub fn admit(request: &mut Request<'_>, _lister: &dyn Lister) -> Result<(), Status> {
    if has_new_image(request)
        && let Some(pod) = request.object.as_deref_mut()
    {
        for list in LISTS {
            for container in items_mut(pod, list) {
                container["imagePullPolicy"] = "Always".into();
            }
        }
    }
    Ok(())
}

pub fn validate(request: &mut Request<'_>, _lister: &dyn Lister) -> Result<(), Status> {
    let Some(pod) = request.object.as_deref().filter(|_| has_new_image(request)) else {
        return Ok(());
    };
    for list in LISTS {
        for (index, container) in items(pod, list).iter().enumerate() {
            let path = format!("{list}[{index}].imagePullPolicy");
            if let Some(error) =
                FieldError::one_of(&path, text(container, "imagePullPolicy"), &["Always"])
            {
                return Err(request.forbid(&error.to_string()));
            }
        }
    }
    Ok(())
}
