//! Devices of the host in containers.

use runtime_contract::{Device, Mount};

use super::support::Node;

/// Not among those of every container, and harmless to open.
const KMSG: &str = "/dev/kmsg";

#[tokio::test(flavor = "multi_thread")]
async fn assigned_devices_have_their_permissions() {
    let node = Node::start().await;
    let sandbox = node.sandbox("devices").await;
    for (path, permissions, writes) in
        [("/dev/x", "w", true), ("/mnt/x", "w", true), ("/dev/x", "r", false)]
    {
        let mut config =
            node.container_config("c", &["-c", &format!("test -e {path} && true >{path}")]);
        config.command = vec!["sh".into()];
        config.devices = vec![Device {
            host_path: KMSG.into(),
            container_path: path.into(),
            permissions: permissions.into(),
        }];
        let ended = node.ended(&node.run(&sandbox, config).await).await;
        assert_eq!(ended.exit_code == 0, writes, "{path} {permissions}");
    }
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volume_at_dev_is_left_as_it_is() {
    let node = Node::start().await;
    let host_path = node.path().join("dev");
    std::fs::create_dir_all(host_path.join("only")).expect("our own");
    let mut config = node.container_config("c", &["/dev"]);
    config.command = vec!["ls".into()];
    config.mounts = vec![Mount::bind(host_path, "/dev")];
    assert_eq!(node.output(&node.sandbox("dev").await, config).await, "only\n");
    node.finish().await;
}
