//! Secrets that were stored in clear, after encryption at rest is turned on.

use std::fs;

use tests::{Up, eventually};

use crate::security::occurs_in;

#[test]
fn former_plain_text_leaves_the_files_once_secrets_are_encrypted() {
    const MARKERS: [&str; 2] = ["kept-field", "deleted-field"];
    let mut plain = Up::bare().start();
    let data = plain.data_dir.clone();
    for name in MARKERS {
        let literal = format!("--from-literal={name}=value");
        plain.kubectl(&["create", "secret", "generic", &name.replace("-field", ""), &literal]).ok();
    }
    plain.kubectl(&["delete", "secret", "deleted"]).ok();
    plain.stop().ok();
    assert!(MARKERS.iter().all(|marker| occurs_in(&data.join("store"), marker)));

    // The second time as after a crash that came before the erasure was noted.
    let note = data.join("store/erased");
    for _ in 0..2 {
        let mut encrypted = Up::bare().arg("--encrypt-secrets").start_in(&data);
        eventually("the erasure", || note.exists());
        assert_eq!(encrypted.field(&["secret/kept"], "{.data.kept-field}"), "dmFsdWU=");
        encrypted.stop().ok();
        for marker in MARKERS {
            assert!(!occurs_in(&data, marker), "{marker}");
        }
        fs::remove_file(&note).expect("removed");
    }
}
