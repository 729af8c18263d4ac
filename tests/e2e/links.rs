//! Check of the links and paths in the documentation.

use std::path::{Path, PathBuf};

/// Every link and every path in the documentation leads to a file of the repository.
#[test]
fn every_link_leads_to_a_file() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut pages = Vec::new();
    find_pages(&root, &mut pages);
    let mut count = 0;
    for page in pages {
        let text = std::fs::read_to_string(&page).expect("a page is text");
        let directory = page.parent().expect("a page is in a directory");
        let links = text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
        for link in links.filter(|link| !link.is_empty() && !link.contains("://")) {
            assert!(directory.join(link).exists(), "{}: {link}", page.display());
            count += 1;
        }
        for path in text.split('`').skip(1).step_by(2).filter(|code| is_path(&root, code)) {
            // Of a pattern, the directory before it.
            let end = path.find(['*', '{', '<']).unwrap_or(path.len());
            let fixed =
                if end < path.len() { &path[..path[..end].rfind('/').unwrap_or(0)] } else { path };
            let exists = root.join(fixed).exists() || directory.join(fixed).exists();
            assert!(exists, "{}: {path}", page.display());
            count += 1;
        }
    }
    assert!(count > 100, "{count} links and paths");
}

/// True for `directory/…`, where the directory is at the top of the repository. Images have a colon, and `target` has
/// only what was built.
fn is_path(root: &Path, code: &str) -> bool {
    let top =
        code.split_once('/').map(|(top, _)| top).filter(|top| !["..", "target"].contains(top));
    top.is_some_and(|top| !top.is_empty() && root.join(top).is_dir())
        && !code.contains(|char: char| char.is_whitespace() || char == ':')
}

fn find_pages(directory: &Path, pages: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).expect("a directory can be listed") {
        let path = entry.expect("an entry can be read").path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if path.is_dir() && !name.starts_with('.') && name != "target" {
            find_pages(&path, pages);
        } else if name.ends_with(".md") {
            pages.push(path);
        }
    }
}
