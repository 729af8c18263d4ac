//! The program of the built-in image `coracle/hello`: a web server that answers with its pod's name.
//!
//! It is linked statically and uses nothing but the standard library, so that the image is this one
//! file. The same file is the pause process that holds a pod's namespaces. The other commands are for
//! tests. Called by the name of one of the `tools`, it is that tool.

mod dns;
mod files;
mod http;
mod pattern;
mod shell;
mod syntax;
mod tar;
mod tools;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::process::exit;
use std::time::Duration;

const USAGE: &str = "usage: hello [serve [--port N]] | pause | sleep SECONDS [--ignore-term] \
| exit CODE | signal | print TEXT… | complain TEXT… | env | id | cat FILE… | list DIRECTORY | write FILE TEXT | mkdir DIRECTORY | allocate MIB | connect ADDRESS PORT";

const DEFAULT_PORT: u16 = 8080;
/// Longest request line with headers, in bytes.
const REQUEST_LIMIT: u64 = 16 * 1024;
/// Timeout for a client's request.
const TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

const SIGINT: i32 = 2;
const SIGPIPE: i32 = 13;
const SIGTERM: i32 = 15;
const SIGCHLD: i32 = 17;
const SIG_DFL: usize = 0;
const SIG_IGN: usize = 1;
const LAST_SIGNAL: i32 = 64;

unsafe extern "C" {
    fn signal(signum: i32, handler: usize) -> usize;
    fn pause() -> i32;
    fn _exit(code: i32) -> !;
}

/// Handler that exits: the first process of a PID namespace gets only signals that it handles.
extern "C" fn leave(_: i32) {
    // SAFETY: `_exit` may be called from a signal handler.
    unsafe { _exit(0) }
}

/// Handler that exits with the number of the signal.
extern "C" fn leave_with(signum: i32) {
    // SAFETY: `_exit` may be called from a signal handler.
    unsafe { _exit(signum) }
}

fn on_signal(signum: i32, handler: usize) {
    // SAFETY: the handler is SIG_DFL, SIG_IGN or a function that does nothing but `_exit` or set a flag.
    unsafe { signal(signum, handler) };
}

fn main() {
    // Rust's runtime ignores it; `cat /proc/self/status` shall show what the container was given.
    on_signal(SIGPIPE, SIG_DFL);
    for signum in [SIGINT, SIGTERM] {
        on_signal(signum, leave as *const () as usize);
    }
    let args: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = args.iter().map(String::as_str).collect();
    let called = std::env::args().next().unwrap_or_default();
    if let Some(tool) =
        tools::NAMES.split(' ').find(|tool| called.rsplit('/').next() == Some(*tool))
    {
        run_tool(tool, &words);
    }
    match words.as_slice() {
        [] | ["serve"] => serve(port_from_env()),
        ["serve", "--port", port] | ["--port", port] => serve(number(port)),
        ["pause"] => hold(),
        ["sleep", seconds] => sleep(number(seconds)),
        ["sleep", seconds, "--ignore-term"] => {
            on_signal(SIGTERM, SIG_IGN);
            sleep(number(seconds));
        }
        ["signal"] => await_signal(),
        ["exit", code] => exit(number(code)),
        ["print", text @ ..] => println!("{}", text.join(" ")),
        ["complain", text @ ..] => eprintln!("{}", text.join(" ")),
        ["env"] => std::env::vars().for_each(|(name, value)| println!("{name}={value}")),
        ["id"] => identify(),
        ["cat", files @ ..] => files.iter().for_each(|file| cat(file)),
        ["list", directory] => list(directory),
        ["mkdir", directory] => check(directory, std::fs::create_dir(directory)),
        ["write", file, text] => check(file, std::fs::write(file, text)),
        ["allocate", mebibytes] => allocate(number(mebibytes)),
        ["connect", address, port] => connect(address, number(port)),
        _ => fail(USAGE),
    }
}

/// Handler that exits with the code of a process that the signal has killed.
extern "C" fn die(signum: i32) {
    leave_with(128 + signum);
}

fn run_tool(name: &str, args: &[&str]) -> ! {
    for signum in [SIGINT, SIGTERM] {
        on_signal(signum, die as *const () as usize);
    }
    exit(tools::run(name, args).inspect_err(|error| eprintln!("{name}: {error}")).unwrap_or(1))
}

fn serve(port: u16) {
    // Both families, where the kernel has IPv6.
    let listener =
        TcpListener::bind(("::", port)).or_else(|_| TcpListener::bind(("0.0.0.0", port)));
    let listener = check("listen", listener);
    let name = pod_name();
    println!("{name} listens on port {port}");
    for stream in listener.incoming().flatten() {
        let name = name.clone();
        // Without a thread the connection is closed.
        let _ =
            std::thread::Builder::new().stack_size(64 * 1024).spawn(move || answer(stream, &name));
    }
}

fn answer(mut stream: TcpStream, name: &str) {
    let _ = stream.set_read_timeout(Some(TIMEOUT));
    let Some(request_line) = read_request(&stream) else {
        return;
    };
    let mut words = request_line.split(' ');
    let (method, path) = (words.next().unwrap_or(""), words.next().unwrap_or("/"));
    let address = stream.local_addr().map(|address| plain(address.ip()));
    let address = address.map_or_else(|_| "?".to_owned(), |ip| ip.to_string());
    let (status, body) = match method {
        "GET" | "HEAD" => ("200 OK", format!("hello from {name} at {address}\n")),
        _ => ("405 Method Not Allowed", "only GET is answered\n".to_owned()),
    };
    let peer = stream.peer_addr().map(|peer: SocketAddr| plain(peer.ip()).to_string());
    println!("{} {method} {path} {}", peer.unwrap_or_else(|_| "?".to_owned()), &status[..3]);
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    let body = if method == "HEAD" { "" } else { &body };
    let _ = stream.write_all(format!("{head}{body}").as_bytes());
}

/// Reads a request up to the empty line after its headers. Returns its first line.
fn read_request(stream: &TcpStream) -> Option<String> {
    let mut lines = BufReader::new(stream.take(REQUEST_LIMIT)).lines();
    let first = lines.next()?.ok()?;
    for line in lines {
        if line.ok()?.is_empty() {
            return Some(first);
        }
    }
    None
}

fn plain(ip: IpAddr) -> IpAddr {
    ip.to_canonical()
}

fn pod_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").ok();
    let name = name.map(|name| name.trim().to_owned());
    name.filter(|name| !name.is_empty())
        .or_else(|| std::env::var("HOSTNAME").ok())
        .unwrap_or_else(|| "unknown".to_owned())
}

fn port_from_env() -> u16 {
    std::env::var("PORT").map_or(DEFAULT_PORT, |port| number(&port))
}

/// Holds the pod's namespaces until it is killed. With SIGCHLD ignored, the kernel reaps orphans of a
/// shared PID namespace.
fn hold() {
    on_signal(SIGCHLD, SIG_IGN);
    loop {
        // SAFETY: `pause` takes nothing and returns after a signal.
        unsafe { pause() };
    }
}

/// Prints `ready`, then exits with the number of the first signal.
fn await_signal() {
    (1..=LAST_SIGNAL).for_each(|signum| on_signal(signum, leave_with as *const () as usize));
    println!("ready");
    // SAFETY: `pause` takes nothing and returns after a signal.
    unsafe { pause() };
}

/// Fails unless a TCP connection is accepted.
fn connect(host: &str, port: u16) {
    let address = SocketAddr::new(check(host, dns::resolve(host)), port);
    check(&address.to_string(), TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
}

fn sleep(seconds: u64) {
    std::thread::sleep(Duration::from_secs(seconds));
}

fn identify() {
    let status = check("/proc/self/status", std::fs::read_to_string("/proc/self/status"));
    for line in status.lines() {
        let field = line.split(':').next().unwrap_or("");
        if ["Uid", "Gid", "Groups", "CapEff", "CapBnd", "NoNewPrivs", "Seccomp"].contains(&field) {
            println!("{line}");
        }
    }
}

fn cat(file: &str) {
    let bytes = check(file, std::fs::read(file));
    check("write", std::io::stdout().write_all(&bytes));
}

fn list(directory: &str) {
    let entries = check(directory, std::fs::read_dir(directory)).flatten();
    let mut names: Vec<_> = entries.map(|entry| entry.file_name()).collect();
    names.sort();
    names.iter().for_each(|name| println!("{}", name.display()));
}

/// Allocates memory and writes to it, to try a memory limit.
fn allocate(mebibytes: usize) {
    let mut taken: Vec<Vec<u8>> = vec![];
    for _ in 0..mebibytes {
        taken.push(vec![1; 1024 * 1024]);
    }
    println!("allocated {} MiB", taken.len());
}

fn number<N: std::str::FromStr>(text: &str) -> N {
    text.parse().unwrap_or_else(|_| fail(&format!("{text:?} is not a number in range\n{USAGE}")))
}

fn check<T>(what: &str, result: std::io::Result<T>) -> T {
    result.unwrap_or_else(|error| {
        eprintln!("hello: {what}: {error}");
        exit(1)
    })
}

fn fail(message: &str) -> ! {
    eprintln!("hello: {message}");
    exit(2)
}
