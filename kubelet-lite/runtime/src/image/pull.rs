//! Pulls of images from registries.

use std::collections::HashSet;
use std::sync::{Arc, mpsc};

use bytes::Bytes;
use futures::future::LocalBoxFuture;
use futures::{StreamExt, TryStreamExt};

use super::archive::INDEX_DEPTH;
use super::claim::Turn;
use super::config::{ConfigFile, Descriptor, Document, Index, Manifest, OCI_MANIFEST, parse};
use super::error::Error;
use super::index::ImageRecord;
use super::limits::{Documents, check_document, check_layers};
use super::machine;
use super::naming::Naming;
use super::platform::{Machine, candidates};
use super::registry::{Credentials, Hosts, download};
use super::settings::Registries;
use super::sharing::Sharing;
use super::staging::{Delivery, Staged, Staging};
use super::store::Store;
use runtime_contract::Reference;

/// Blobs that are fetched at the same time, as containerd does.
const PARALLEL_DOWNLOADS: usize = 3;
/// Times that a pull asks for a tag which comes to stand for another build meanwhile.
const ROUNDS: u32 = 3;

/// Pulls an image for this machine and unpacks it. Writes files: to be called where a thread
/// may block.
///
/// An image that the store or the cache has costs one HEAD. Pulls of one image take turns, so it is fetched once.
/// A failed pull keeps the blobs that it has, complete or not, for the next one, unless the disk is
/// full or the image cannot be unpacked.
pub fn pull<'a>(
    store: &'a Store,
    registries: &'a Registries,
    reference: &'a Reference,
    credentials: Option<Credentials>,
) -> LocalBoxFuture<'a, Result<ImageRecord, Error>> {
    Box::pin(async move {
        let mut rounds = 1..=ROUNDS;
        let mut images = loop {
            match fetch_and_name(store, registries, reference, &credentials).await {
                Err(Error::Moved { .. }) if rounds.next() < Some(ROUNDS) => {}
                named => break named?,
            }
        };
        if let Err(error) = store.remove_replaced_pulls() {
            tracing::warn!(%error, "replaced builds stay");
        }
        Ok(images.pop().expect("one image was named"))
    })
}

async fn fetch_and_name(
    store: &Store,
    registries: &Registries,
    reference: &Reference,
    credentials: &Option<Credentials>,
) -> Result<Vec<ImageRecord>, Error> {
    let how = Naming::Pull(reference.clone(), store.stamp(&reference.to_string())?);
    if let Some(pulled) = machine::pull(store, registries, reference, credentials).await? {
        let named = store.adopt(vec![pulled.image.clone()], &how);
        drop(pulled);
        // The machine may have stopped waiting for a node that was paused.
        store.give_back(&[]);
        return named;
    }
    let credentials = credentials.clone().filter(|login| login.username != machine::KEPT_LOGIN);
    fetch(store.home(), registries, reference, credentials, &how).await?.name_in(store, &how)
}

/// As [`pull`], into the shared store of a node's cluster. The node itself names the image.
pub fn pull_for_node<'a>(
    shared: &'a Store,
    registries: &'a Registries,
    reference: &'a Reference,
    credentials: Option<Credentials>,
) -> LocalBoxFuture<'a, Result<Delivery, Error>> {
    Box::pin(async move {
        let how = Naming::Pull(reference.clone(), String::new());
        fetch(shared, registries, reference, credentials, &how).await
    })
}

fn fetch<'a>(
    store: &'a Store,
    registries: &'a Registries,
    reference: &'a Reference,
    credentials: Option<Credentials>,
    how: &'a Naming,
) -> LocalBoxFuture<'a, Result<Delivery, Error>> {
    Box::pin(async move {
        let hosts = Hosts::new(registries, reference, credentials)?;
        let name =
            reference.digest().or(reference.tag()).expect("a reference has a tag or a digest");
        let sharing = Sharing::new(registries, reference);
        let (digest, document) = match (hosts.resolve(name).await, &sharing) {
            (Err(failure), Some(sharing)) => sharing.resolve_offline(failure)?,
            (resolved, _) => resolved?,
        };
        let _turn = Turn::take(store, reference, &digest).await?;
        let staging = Arc::new(Staging::begin_pull(store, reference)?);
        let pull = Pull { store, reference, hosts, staging, sharing };
        let (manifest, digest) = match (pull.stored(&digest)?, document) {
            (Some(manifest), _) => (manifest, digest),
            (None, Some(document)) => (pull.manifest(&document, &digest).await?, digest),
            (None, None) => {
                let (document, digest) = pull.document(digest).await?;
                (pull.manifest(&document, &digest).await?, digest)
            }
        };
        pull.run(manifest, &digest, how).await
    })
}

struct Pull<'a> {
    store: &'a Store,
    reference: &'a Reference,
    hosts: Hosts<'a>,
    staging: Arc<Staging>,
    sharing: Option<Sharing<'a>>,
}

impl Pull<'_> {
    /// `named_digest` is the one that the name stands for: the index's where there is one.
    async fn run(
        self,
        descriptor: Descriptor,
        named_digest: &str,
        how: &Naming,
    ) -> Result<Delivery, Error> {
        let bytes = self.staging.read(&descriptor.digest)?;
        let manifest: Manifest = parse(&bytes, &descriptor.digest)?;
        check_layers(manifest.layers.len(), &descriptor.digest)?;
        check_document(manifest.config.size, &manifest.config.digest)?;
        self.store.check_blob(&manifest.config.digest)?;
        self.blob(&manifest.config).await?;
        // With a digest the tag beside it is for humans: the registry may have moved it since.
        let names = match (self.reference.tag(), self.reference.digest()) {
            (Some(_), None) => vec![self.reference.to_string()],
            _ => vec![],
        };
        let digests = vec![self.reference.at(named_digest).to_string()];
        let staged = [Staged { manifest: descriptor, names, digests }];
        let image = self.staging.record(&staged[0])?;
        let (downloaded, unpacked) = self.download_and_unpack(&manifest, image).await;
        let (store, staging) = (self.store, Arc::into_inner(self.staging));
        let staging = staging.expect("the unpacking has ended");
        let keeps_downloads =
            unpacked.is_ok() && downloaded.as_ref().is_err_and(|error| !error.is_disk_full());
        let installed = match unpacked.and(downloaded) {
            Ok(()) => staging.install(&staged, how, |_, _| ()),
            Err(error) => Err(staging.abandon(error)),
        };
        if installed.is_err() && !keeps_downloads {
            discard_downloads(store, self.reference, &manifest);
        }
        let delivery = installed?;
        if let Some(sharing) = &self.sharing
            && let Err(error) = sharing.offer(&self.hosts, store, &manifest).await
        {
            tracing::warn!(image = %self.reference, %error, "the image is not shared with other clusters");
        }
        Ok(delivery)
    }

    /// Unpacks each layer as soon as it and those below are there, while later ones download. Returns both outcomes.
    async fn download_and_unpack(
        &self,
        manifest: &Manifest,
        image: ImageRecord,
    ) -> (Result<(), Error>, Result<(), Error>) {
        let (arrive, arrivals) = mpsc::channel::<String>();
        let staging = self.staging.clone();
        let unpacking = base::task::spawn_blocking(move || {
            let mut present = HashSet::new();
            staging.unpack(&image, |done| {
                while !present.contains(&image.layers[done].blob) {
                    let Ok(digest) = arrivals.recv() else { return false };
                    present.insert(digest);
                }
                true
            })
        });
        let mut seen = HashSet::new();
        let layers = manifest.layers.iter().filter(|layer| seen.insert(&layer.digest));
        let downloads = futures::stream::iter(layers)
            .map(async |layer| self.blob(layer).await.map(|()| layer.digest.clone()))
            .buffer_unordered(PARALLEL_DOWNLOADS);
        // The rest is of no use once a layer is refused.
        let wanted = downloads
            .try_take_while(|digest| std::future::ready(Ok(arrive.send(digest.clone()).is_ok())));
        let downloaded = wanted.try_for_each(async |_| Ok(())).await;
        drop(arrive);
        let panicked = |error: tokio::task::JoinError| Error::InvalidLayer {
            layer: self.reference.to_string(),
            reason: error.to_string(),
        };
        (downloaded, unpacking.await.map_err(panicked).flatten())
    }

    async fn blob(&self, blob: &Descriptor) -> Result<(), Error> {
        let cache = self.sharing.as_ref().map(|sharing| sharing.cache);
        download(&self.hosts, self.store, cache, self.reference, blob).await
    }

    /// The manifest or index with this digest, from the cache or else from a host.
    async fn fetch(&self, digest: &str) -> Result<(Bytes, String), Error> {
        match self.sharing.as_ref().and_then(|sharing| sharing.document(digest)) {
            Some(document) => Ok((document, digest.to_owned())),
            None => self.hosts.manifest(digest).await,
        }
    }

    fn remember(&self, document: &[u8]) {
        if let Some(sharing) = &self.sharing {
            sharing.remember(document);
        }
    }

    /// Stages the manifest of an image that the store has at this digest. It has to be of the same
    /// repository: otherwise any registry could hand out a private image by telling its digest.
    fn stored(&self, digest: &str) -> Result<Option<Descriptor>, Error> {
        let name = self.reference.at(digest).to_string();
        let images = self.store.read_index()?.images;
        let image = images.iter().find(|image| image.digests.contains(&name));
        let intact = image.and_then(|image| {
            let bytes = self.staging.read(&image.manifest).ok()?;
            (super::digest::of_bytes(&bytes) == image.manifest).then_some(bytes)
        });
        intact.map(|bytes| self.staging.add_bytes(&bytes, OCI_MANIFEST)).transpose()
    }

    /// Fetches the document that a HEAD has named, with its digest. Some registries have it by the tag
    /// alone.
    async fn document(&self, digest: String) -> Result<(Bytes, String), Error> {
        let tag = self.reference.tag().filter(|_| self.reference.digest().is_none());
        match (self.fetch(&digest).await, tag) {
            (Err(Error::Unknown { .. } | Error::DigestMismatch { .. }), Some(tag)) => {
                self.hosts.manifest(tag).await
            }
            (fetched, _) => fetched,
        }
    }

    /// Stages the manifest for this machine: the document itself, or one that it lists.
    async fn manifest(&self, document: &[u8], digest: &str) -> Result<Descriptor, Error> {
        self.remember(document);
        let index = match Document::parse(document, digest)? {
            Document::Manifest(_) => return self.staging.add_bytes(document, OCI_MANIFEST),
            Document::Index(index) => index,
        };
        match self.choose(index).await? {
            Ok(manifest) => Ok(manifest),
            Err(foreign) => Err(Error::NoSuchPlatform {
                image: self.reference.to_string(),
                machine: Machine::this().to_string(),
                available: match foreign.is_empty() {
                    true => "nothing at all".to_owned(),
                    false => foreign.join(", "),
                },
            }),
        }
    }

    /// Stages the manifest of an index that suits this machine best, or tells the platforms there are.
    async fn choose(&self, index: Index) -> Result<Result<Descriptor, Vec<String>>, Error> {
        let machine = Machine::this();
        let mut foreign = vec![];
        let mut open = vec![];
        let mut add = |open: &mut Vec<(Descriptor, usize)>, index: &Index, depth: usize| {
            let platforms = index.manifests.iter().filter_map(|entry| entry.platform.as_ref());
            let others = platforms.filter(|platform| platform.rank(machine).is_none());
            foreign.extend(others.filter(|platform| platform.is_told()).map(ToString::to_string));
            let best_last = candidates(&index.manifests, machine).into_iter().rev();
            open.extend(best_last.map(|entry| (entry, depth)));
        };
        add(&mut open, &index, INDEX_DEPTH);
        let mut documents = Documents::default();
        while let Some((entry, depth)) = open.pop() {
            let (bytes, _) = self.fetch(&entry.digest).await?;
            documents.charge(&bytes, &entry.digest)?;
            self.remember(&bytes);
            match Document::parse(&bytes, &entry.digest)? {
                Document::Index(_) if depth == 0 => {
                    return Err(Error::InvalidDocument {
                        what: self.reference.to_string(),
                        reason: format!(
                            "its indexes are over the limit of {INDEX_DEPTH} nested levels"
                        ),
                    });
                }
                Document::Index(nested) => add(&mut open, &nested, depth - 1),
                Document::Manifest(manifest) => {
                    let is_told = entry.platform.is_some_and(|platform| platform.is_told());
                    if is_told || self.is_for(machine, &manifest).await? {
                        return Ok(Ok(self.staging.add_bytes(&bytes, OCI_MANIFEST)?));
                    }
                }
            }
        }
        Ok(Err(foreign))
    }

    /// Looks into the configuration of an image whose index tells no platform.
    async fn is_for(&self, machine: Machine, manifest: &Manifest) -> Result<bool, Error> {
        check_document(manifest.config.size, &manifest.config.digest)?;
        self.blob(&manifest.config).await?;
        let bytes = self.staging.read(&manifest.config.digest)?;
        let Ok(config) = parse::<ConfigFile>(&bytes, &manifest.config.digest) else {
            return Ok(false); // An artifact, such as a signature or a list of components.
        };
        Ok(config.platform().is_none_or(|platform| platform.rank(machine).is_some()))
    }
}

/// Gives the room back at once. Best effort: old downloads are removed anyway.
fn discard_downloads(store: &Store, source: &Reference, manifest: &Manifest) {
    let blobs = manifest.layers.iter().chain([&manifest.config]);
    for path in blobs.filter_map(|blob| store.download_path(source, &blob.digest).ok()) {
        let _ = std::fs::remove_file(path.with_extension("part"));
        let _ = std::fs::remove_file(path);
    }
}
