//! The measured figures.

use std::time::{Duration, Instant};

use anyhow::Context;
use bytes::Bytes;
use http_body_util::BodyExt;
use tokio::task::JoinSet;

use super::load::Server;
use super::objects;
use crate::api::{Client, JSON};
use crate::process;

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const PODS: &str = "/api/v1/namespaces/default/pods";
const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";
/// Repetitions of a figure whose median is taken.
const REPEATS: usize = 5;
/// Updates that watchers get, and their pace: two seconds at 200 per second.
const UPDATES: usize = 400;
const UPDATE_INTERVAL: Duration = Duration::from_millis(5);

pub enum Better {
    More,
    Less,
}

pub type Figures = Vec<(String, Better, f64)>;

pub async fn measure(server: &Server, pods: usize) -> anyhow::Result<Figures> {
    let mut figures = vec![
        ("start to ready, ms".to_owned(), Better::Less, milliseconds(server.ready)),
        ("memory at the start, MiB".to_owned(), Better::Less, server.sum(process::resident)?),
    ];
    figures.extend(definitions(server, pods / 20).await?);
    figures.extend(single_objects(server, pods / 4).await?);
    figures.extend(lists(server, pods).await?);
    figures.extend(watches(server, pods / 10).await?);
    Ok(figures)
}

fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}

fn median(mut times: Vec<Duration>) -> f64 {
    times.sort();
    milliseconds(times[times.len() / 2])
}

fn widgets(group: usize) -> String {
    format!("/apis/g{group}.example.com/v1/widgets")
}

async fn definitions(server: &Server, count: usize) -> anyhow::Result<Figures> {
    let before = server.sum(process::resident)?;
    let mut client = server.client().await?;
    let mut times = Vec::new();
    for group in 0..count {
        client.request("POST", DEFINITIONS, objects::definition(group)).await?;
        let written = Instant::now();
        server
            .until_served(&format!("{}?limit=1", widgets(group)), Duration::from_millis(1))
            .await?;
        times.push(written.elapsed());
    }
    let growth = server.sum(process::resident)? - before;
    Ok(vec![
        ("definition written to served, ms".to_owned(), Better::Less, median(times)),
        (format!("memory of {count} definitions, MiB"), Better::Less, growth),
    ])
}

async fn single_objects(server: &Server, count: usize) -> anyhow::Result<Figures> {
    let mut figures = Figures::new();
    let mut add = |what, clients, rate| {
        figures.push((format!("{what} by {clients}, per s"), Better::More, rate))
    };
    for clients in [1, 16, 128] {
        let create =
            |n| (CONFIG_MAPS.to_owned(), objects::config_map(&format!("c{clients}-{n}"), 0));
        add("creates", clients, server.rate(clients, count, "POST", create).await?);
        let get = |n| (format!("{CONFIG_MAPS}/c{clients}-{}", n % count), Bytes::new());
        add("GETs", clients, server.rate(clients, 2 * count, "GET", get).await?);
    }
    let apply = |n| {
        (
            format!("{CONFIG_MAPS}/c1-{n}?fieldManager=bench&force=true"),
            objects::config_map(&format!("c1-{n}"), 1),
        )
    };
    add("server-side applies", 16, server.rate(16, count, "PATCH", apply).await?);
    let create = |n| (widgets(0), objects::widget(n));
    add("creates with ten CEL rules", 16, server.rate(16, count, "POST", create).await?);
    Ok(figures)
}

async fn lists(server: &Server, count: usize) -> anyhow::Result<Figures> {
    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    server.client().await?.request("POST", accounts, objects::service_account()).await?;
    let rate = server.rate(16, count, "POST", |n| (PODS.to_owned(), objects::pod(n))).await?;
    let mut figures = vec![("creates of pods by 16, per s".to_owned(), Better::More, rate)];
    let mut client = server.client().await?;
    let before = server.sum(process::resident)?;
    server.pids.iter().try_for_each(|pid| process::reset_peak(*pid))?;
    let forms = [
        ("full", "", JSON),
        ("Table", "", TABLE),
        ("selector", "labelSelector=shard%3D3", JSON),
        ("pages", "limit=500", JSON),
    ];
    for (form, query, accept) in forms {
        let mut times = Vec::new();
        for _ in 0..REPEATS {
            let started = Instant::now();
            list(&mut client, query, accept).await?;
            times.push(started.elapsed());
        }
        if accept == TABLE {
            // Coracle keeps the rows of unchanged objects.
            figures.push((
                format!("LIST of {count} pods, first Table, ms"),
                Better::Less,
                milliseconds(times[0]),
            ));
        }
        figures.push((format!("LIST of {count} pods, {form}, ms"), Better::Less, median(times)));
    }
    let growth = server.sum(process::peak)? - before;
    figures.push(("memory growth during LISTs, MiB".to_owned(), Better::Less, growth));
    Ok(figures)
}

/// Reads all pages without parsing them: both servers write the list's metadata first.
async fn list(client: &mut Client, query: &str, accept: &str) -> anyhow::Result<()> {
    const HEAD_BYTES: usize = 1024;
    let mut path = format!("{PODS}?{query}");
    loop {
        let mut body = client.send("GET", &path, accept, Bytes::new()).await?;
        let mut head = Vec::new();
        while let Some(frame) = body.frame().await {
            let data = frame?.into_data().unwrap_or_default();
            head.extend_from_slice(&data[..data.len().min(HEAD_BYTES - head.len())]);
        }
        let head = String::from_utf8_lossy(&head);
        let token = head.split_once(r#""continue":""#).and_then(|(_, rest)| rest.split_once('"'));
        match token {
            Some((token, _)) => path = format!("{PODS}?{query}&continue={token}"),
            None => return Ok(()),
        }
    }
}

async fn watches(server: &Server, watchers: usize) -> anyhow::Result<Figures> {
    let watch = format!("{CONFIG_MAPS}?watch=true&fieldSelector=metadata.name%3Dc1-0");
    let mut readers = JoinSet::new();
    for _ in 0..watchers {
        let mut body = server.client().await?.send("GET", &watch, JSON, Bytes::new()).await?;
        readers.spawn(async move {
            // One line for the object as it is, and one for each update. A server may cut off a watcher.
            let mut lines = 0;
            while lines <= UPDATES
                && let Some(Ok(frame)) = body.frame().await
            {
                lines += frame
                    .data_ref()
                    .map_or(0, |data| data.iter().filter(|byte| **byte == b'\n').count());
            }
            lines.saturating_sub(1)
        });
    }
    let mut writer = server.client().await?;
    let before = server.cpu_seconds()?;
    let mut pace = tokio::time::interval(UPDATE_INTERVAL);
    for update in 0..UPDATES {
        pace.tick().await;
        writer
            .request("PUT", &format!("{CONFIG_MAPS}/c1-0"), objects::config_map("c1-0", update + 2))
            .await?;
    }
    let received = tokio::time::timeout(Duration::from_secs(60), readers.join_all()).await;
    let events: usize = received.context("watchers did not get all updates")?.iter().sum();
    let rate = events as f64 / (server.cpu_seconds()? - before);
    Ok(vec![(format!("events to {watchers} watchers, per CPU second"), Better::More, rate)])
}
