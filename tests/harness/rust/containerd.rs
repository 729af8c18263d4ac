//! A containerd of a test's own, with the built-in image.

use std::fs;
use std::process::Command;

use serde_json::json;

use crate::{
    Content, Process, Up, coracle, eventually, isolate_network, isolate_run, require_cni_plugins,
    require_tool, run, write_oci,
};

/// In the test's own `/run`, so that it goes with the test.
const ROOT: &str = "/run/test";
const CONFIG: &str = r#"
version = 2
root = "/run/test/root"
state = "/run/test/state"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[grpc]
address = "/run/test/socket"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "test/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".containerd]
snapshotter = "native"
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/run/test/bin"
conf_dir = "/run/test/net.d"
"#;

pub struct Containerd {
    _process: Process,
}

impl Containerd {
    pub fn start() -> Self {
        isolate_network();
        isolate_run();
        require_tool("runc");
        let plugins = require_cni_plugins();
        fs::create_dir_all(format!("{ROOT}/bin")).expect("our own");
        for plugin in ["loopback", "portmap"] {
            let link = format!("{ROOT}/bin/{plugin}");
            std::os::unix::fs::symlink(plugins.join(plugin), link).expect("our own");
        }
        fs::write(format!("{ROOT}/config.toml"), CONFIG).expect("our own");
        let mut command = Command::new(require_tool("containerd"));
        command.current_dir(ROOT).args(["--config", "config.toml"]);
        let containerd = Self { _process: Process::start(command) };
        eventually("containerd listens", || fs::exists(format!("{ROOT}/socket")).unwrap_or(false));
        containerd.import_images();
        containerd
    }

    pub fn up(&self) -> Up {
        Up::auto()
            .arg(format!("--container-runtime-endpoint=unix://{ROOT}/socket"))
            .arg(format!("--cri-cni-conf-dir={ROOT}/net.d"))
            .arg(format!("--cri-cni-bin-dir={ROOT}/bin"))
    }

    pub fn ctr(&self, args: &[&str]) -> String {
        let mut command = Command::new("ctr");
        command.current_dir(ROOT).arg(format!("--address={ROOT}/socket"));
        run(command.args(["--connect-timeout=60s", "--namespace=k8s.io"]).args(args), "").ok()
    }

    fn import_images(&self) {
        for args in [&["export", "coracle/hello:1", "hello.tar"][..], &["import", "hello.tar"]] {
            run(coracle().current_dir(ROOT).args(["image", "--data-dir=."]).args(args), "").ok();
        }
        let program = crate::hello_program(ROOT.as_ref());
        let layer = [Content { path: "hello", mode: 0o755, bytes: &program }];
        let (path, config) =
            (format!("{ROOT}/pause.tar"), json!({"Entrypoint": ["/hello", "pause"]}));
        write_oci(path.as_ref(), "docker.io/test/pause:1", &config, &layer).expect("our own");
        for archive in ["hello.tar", "pause.tar"] {
            self.ctr(&["images", "import", "--snapshotter=native", archive]);
        }
    }
}
