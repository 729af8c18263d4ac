//! `wget` and `curl`: one GET over plain HTTP.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use crate::tools::{Options, Outcome, duration, fault, named, parsed};
use crate::{dns, files};

const DEFAULT_TIMEOUT_SECONDS: &str = "30";
const MAX_HEAD_BYTES: u64 = 64 * 1024;

struct Response {
    code: u16,
    head: String,
    body: BufReader<TcpStream>,
    file_name: String,
}

pub fn wget(args: &[&str]) -> Outcome {
    let options = Options::parse(args, "qS", "OT")?;
    let mut response = get(&options.operands, options.value('T'))?;
    if options.has('S') {
        eprint!("{}", response.head);
    }
    if response.code >= 300 {
        return Err(fault(&format!("server returned {}", response.code)));
    }
    let path = options.value('O').unwrap_or(&response.file_name);
    io::copy(&mut response.body, &mut files::create(path)?)?;
    if !options.has('q') && path != "-" {
        eprintln!("'{path}' saved");
    }
    Ok(0)
}

pub fn curl(args: &[&str]) -> Outcome {
    let options = Options::parse(args, "fisS", "mo")?;
    let mut response = get(&options.operands, options.value('m'))?;
    if options.has('f') && response.code >= 400 {
        return Err(fault(&format!("server returned {}", response.code)));
    }
    let mut output = files::create(options.value('o').unwrap_or("-"))?;
    if options.has('i') {
        output.write_all(response.head.as_bytes())?;
    }
    io::copy(&mut response.body, &mut output).map(|_| 0)
}

fn get(urls: &[&str], timeout: Option<&str>) -> io::Result<Response> {
    let [url] = urls else { return Err(fault("one URL is needed")) };
    let url = url.trim_start_matches("http://");
    let (authority, path) = url.split_once('/').unwrap_or((url, ""));
    if authority.ends_with(':') {
        return Err(fault("only http:// is supported"));
    }
    let (host, port) = authority
        .rsplit_once(':')
        .filter(|_| !authority.ends_with(']'))
        .unwrap_or((authority, "80"));
    let address = SocketAddr::new(dns::resolve(host.trim_matches(['[', ']']))?, parsed(port)?);
    let timeout = duration(timeout.unwrap_or(DEFAULT_TIMEOUT_SECONDS))?;
    let mut stream = named(&address.to_string(), TcpStream::connect_timeout(&address, timeout))?;
    stream.set_read_timeout(Some(timeout))?;
    // Version 1.0, whose bodies end with the connection and have no chunks.
    stream.write_all(format!("GET /{path} HTTP/1.0\r\nHost: {authority}\r\n\r\n").as_bytes())?;
    let (mut body, mut head) = (BufReader::new(stream), String::new());
    let mut lines = (&mut body).take(MAX_HEAD_BYTES);
    while lines.read_line(&mut head)? > "\r\n".len() {}
    let code = head.split_whitespace().nth(1).and_then(|code| code.parse().ok());
    let file_name =
        path.rsplit('/').next().filter(|name| !name.is_empty()).unwrap_or("index.html").to_owned();
    Ok(Response {
        code: code.ok_or_else(|| fault("the answer is not HTTP"))?,
        head,
        body,
        file_name,
    })
}
