//! exec with streams, attach, and connections into a pod's network.
//!
//! The shim hands over its ends of the pipes, so the bytes of a command never pass through it.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::net::{TcpSocket, TcpStream};

use super::descriptors::Ends;
use super::pod::{Pod, PodState};
use super::protocol::{Input, Request, STREAMING_SHIM, Spawn, StreamKind};
use super::state::{Containers, blocking, failed};
use runtime_contract::{Error, Pipe, Process, Stdio};

const EXEC: &str = "error executing command in container";
const ATTACH: &str = "error attaching to container";
const CONNECT: &str = "failed to connect to localhost in the pod";

type Exit = BoxFuture<'static, Result<i32, Error>>;

impl Containers {
    pub(crate) async fn spawn(
        &self,
        id: &str,
        command: Vec<String>,
        stdio: Stdio,
    ) -> Result<Process, Error> {
        let pod = self.find_container(id)?;
        let awaited = AwaitedExec { exec: pod.expect_exec(), pod: pod.clone() };
        let Stdio { stdin, tty, .. } = stdio;
        let spawn = Spawn { container: id.to_owned(), command, stdin, tty, exec: awaited.exec };
        let ends = open(&pod, Request::Spawn(spawn)).await.map_err(failed(EXEC))?;
        process(ends, Box::pin(awaited.exit_code())).map_err(failed(EXEC))
    }

    pub(crate) async fn follow(&self, id: &str, stdio: Stdio) -> Result<Process, Error> {
        let pod = self.find_container(id)?;
        let input = match pod.state().containers.get(id).map(|entry| &entry.record) {
            Some(record) if stdio.stdin && record.stdin && record.stdin_once => Input::Taken,
            Some(record) if stdio.stdin && record.stdin => Input::Shared,
            _ => Input::None,
        };
        let id = id.to_owned();
        let request = Request::Attach { container: id.clone(), input };
        let ends = open(&pod, request).await.map_err(failed(ATTACH))?;
        let exit = async move {
            pod.wait_for_exit(&id, Duration::MAX).await;
            Ok(0)
        };
        let mut process = process(ends, Box::pin(exit)).map_err(failed(ATTACH))?;
        process.shares_stdin = matches!(input, Input::Shared);
        if let (Input::Taken, Some(stdin), Some(_)) = (input, &mut process.stdin, &process.resize) {
            stdin.end_terminal_input_on_drop();
        }
        Ok(process)
    }

    /// IPv4 first, then IPv6, as containerd.
    pub(crate) async fn dial(&self, sandbox_id: &str, port: u16) -> Result<TcpStream, Error> {
        let pod = self.find_pod(sandbox_id)?;
        let network = pod.state().record.network.clone();
        let is_gvisor = pod.state().record.is_gvisor();
        if let Some(network) = network.as_ref().filter(|_| is_gvisor) {
            // Its loopback is in its own kernel.
            return connect(None, network.address.into(), port).await;
        }
        let netns = network.map(|network| network.netns);
        match connect(netns.clone(), Ipv4Addr::LOCALHOST.into(), port).await {
            Ok(stream) => Ok(stream),
            Err(first) => connect(netns, Ipv6Addr::LOCALHOST.into(), port).await.or(Err(first)),
        }
    }
}

async fn connect(netns: Option<String>, address: IpAddr, port: u16) -> Result<TcpStream, Error> {
    let open = if address.is_ipv4() { TcpSocket::new_v4 } else { TcpSocket::new_v6 };
    let socket = match netns {
        Some(name) => {
            blocking(CONNECT, move || network::netns::within(&name, open).map_err(failed(CONNECT)))
                .await?
        }
        None => open(),
    };
    let socket = socket.map_err(failed(CONNECT))?;
    socket.set_nodelay(true).map_err(failed(CONNECT))?;
    socket.connect((address, port).into()).await.map_err(failed(CONNECT))
}

async fn open(pod: &Pod, request: Request) -> Result<Ends, String> {
    if pod.state().record.shim_version < STREAMING_SHIM {
        return Err("the pod was started by an earlier version of coracle: recreate it".to_owned());
    }
    let shim = pod.state().shim.clone().ok_or("the pod does not run")?;
    shim.open(request).await.map_err(|error| error.to_string())
}

fn process(ends: Ends, exit: Exit) -> io::Result<Process> {
    let mut process = Process {
        stdin: None,
        shares_stdin: false,
        stdout: None,
        stderr: None,
        resize: None,
        exit,
    };
    for (kind, fd) in ends {
        let pipe = Pipe::new(fd)?;
        match kind {
            StreamKind::Stdin => process.stdin = Some(pipe),
            StreamKind::Stdout => process.stdout = Some(pipe),
            StreamKind::Stderr => process.stderr = Some(pipe),
            StreamKind::Terminal => {
                process.resize = Some(Box::new(move |width, height| pipe.resize(width, height)))
            }
        }
    }
    Ok(process)
}

/// The place of a command's exit code in its pod's state.
struct AwaitedExec {
    pod: Arc<Pod>,
    exec: u64,
}

impl AwaitedExec {
    async fn exit_code(self) -> Result<i32, Error> {
        let ended = |state: &mut PodState| {
            let code = state.execs.get(&self.exec).copied().flatten();
            (code.is_some() || state.shim.is_none()).then_some(code)
        };
        let code = self.pod.wait_for(Duration::MAX, ended).await.flatten();
        code.ok_or_else(|| failed(EXEC)("the pod has ended"))
    }
}

impl Drop for AwaitedExec {
    fn drop(&mut self) {
        self.pod.state().execs.remove(&self.exec);
    }
}
