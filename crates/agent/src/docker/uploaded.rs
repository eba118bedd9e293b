//! Loads images that were uploaded to the cluster into the daemon. Unlike a pull from a registry on this node, that
//! needs no port, no setting of the daemon and no shared network namespace.

use super::{Docker, Error, READ_DEADLINE, WRITE_DEADLINE};
use crate::uploads::{self, Uploads};
use bollard::query_parameters::{ImportImageOptions, ListImagesOptions, RemoveImageOptions};
use futures::TryStreamExt as _;
use model::{ImageVariant, NodeId, StoredImage, is_uploaded_image, oci_architecture};
use std::cmp::Reverse;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The pauses between attempts to fetch an image. Together they outlast a leader election and the agents' reconnection.
const RETRY_AFTER: [Duration; 3] = [Duration::from_secs(1), Duration::from_secs(3), Duration::from_secs(6)];

/// The number of the daemon's images that are searched for reusable layers.
const SEARCHED_MAX: usize = 32;

/// The repository of the images of a build's steps.
pub(super) const BUILD_CACHE: &str = "ekiden.localhost/ekiden/build-cache";

/// Why an attempt to load an image failed.
enum Failure {
    Fetch(uploads::Error),
    /// The daemon rejected the archive.
    Load(String),
    Final(Error),
}

impl Docker {
    /// Fails for a step of a build, and if Docker would read `reference` as the ID of an uploaded image. The cluster
    /// checks who may use an image by its name, and the first digits of an ID are easy to guess.
    pub(super) async fn reject_private_image(&self, reference: &str) -> Result<(), Error> {
        if reference.starts_with(BUILD_CACHE) {
            return Err(refusal(reference, "it is a step of a build; use a name from `ekiden image list`"));
        }
        let is_id = reference.trim_start_matches("sha256:").bytes().all(|digit| digit.is_ascii_hexdigit());
        // The containerd image store also finds an image by its repository and ID.
        let has_id = reference.starts_with(model::LOCAL_REGISTRY) && reference.contains('@');
        if !is_id && !has_id {
            return Ok(());
        }
        let tags = match self.call("inspect-image", READ_DEADLINE, |docker| docker.inspect_image(reference)).await {
            Ok(image) => image.repo_tags.unwrap_or_default(),
            Err(Error::Refused { .. }) => return Ok(()),
            Err(error) => return Err(error),
        };
        if tags.is_empty() || !tags.iter().all(|tag| is_uploaded_image(tag) || tag.starts_with(BUILD_CACHE)) {
            return Ok(());
        }
        Err(refusal(reference, "it is the ID of an uploaded image; use a name from `ekiden image list`"))
    }
}

/// Fetches an image from the nodes that store it, and loads it.
pub(super) async fn load(client: &bollard::Docker, uploads: &Uploads, name: &str) -> Result<(), Error> {
    let (mut pauses, mut reuses_layers) = (RETRY_AFTER.into_iter(), true);
    loop {
        match attempt(client, uploads, name, reuses_layers).await {
            Ok(()) => return Ok(()),
            Err(Failure::Final(error)) => return Err(error),
            // An image whose layers were left out may have been removed meanwhile.
            Err(Failure::Load(_)) if reuses_layers => reuses_layers = false,
            Err(Failure::Load(reason)) => return Err(refusal(name, &reason)),
            Err(Failure::Fetch(error)) => match pauses.next() {
                Some(pause) => sleep(pause).await,
                None => return Err(refusal(name, &error.to_string())),
            },
        }
    }
}

async fn attempt(client: &bollard::Docker, uploads: &Uploads, name: &str, reuses_layers: bool) -> Result<(), Failure> {
    let (image, sources): (StoredImage, Vec<NodeId>) = uploads.locate(name).await.map_err(Failure::Fetch)?;
    let variant = own_variant(client, name, &image).await.map_err(Failure::Final)?;
    let _turn = uploads.load_turn(variant).await;
    let n_omitted = if reuses_layers { n_present_layers(client, name, variant).await } else { 0 };
    let blobs = || variant.layers.iter().skip(n_omitted).chain([&variant.config]);
    uploads.fetch_missing(blobs().collect(), &sources).await.map_err(Failure::Fetch)?;

    let options = ImportImageOptions { quiet: true, ..ImportImageOptions::default() };
    let output = client.import_image_stream(options, uploads.archive(name, variant, n_omitted), None);
    let reason = match output.try_collect::<Vec<_>>().await {
        // The containerd image store only prints this error, and keeps the unusable image.
        Ok(lines) => lines.into_iter().filter_map(|line| line.stream).find(|line| line.starts_with("Error unpacking")),
        Err(error) => match Error::from(error) {
            Error::Refused { message, .. } => Some(message),
            unavailable @ Error::Unavailable(_) => return Err(Failure::Final(unavailable)),
        },
    };
    let Some(reason) = reason else { return Ok(()) };
    let _ = timeout(WRITE_DEADLINE, client.remove_image(name, None::<RemoveImageOptions>, None)).await;
    for blob in blobs() {
        uploads.discard_if_damaged(&blob.digest).await.map_err(Failure::Fetch)?;
    }
    Err(Failure::Load(reason.trim().to_owned()))
}

async fn own_variant<'a>(
    client: &bollard::Docker,
    name: &str,
    image: &'a StoredImage,
) -> Result<&'a ImageVariant, Error> {
    let info =
        timeout(READ_DEADLINE, client.info()).await.map_err(|_| Error::Unavailable("info timed out".to_owned()))??;
    let machine = info.architecture.unwrap_or_default();
    let own = oci_architecture(&machine);
    image.variants.iter().find(|variant| variant.architecture == own).ok_or_else(|| {
        let built: Vec<&str> = image.variants.iter().map(|variant| variant.architecture.as_str()).collect();
        let built = built.join(" and ");
        let fix = "run `ekiden deploy` without `platform` in `build`, which builds for every node";
        refusal(name, &format!("it was built for {built}, and this node is {own}; {fix}"))
    })
}

/// Returns how many of an image's bottom layers the daemon has from other uploads. Layers from a registry do not count,
/// because the containerd image store knows them by the digests of their compressed form.
async fn n_present_layers(client: &bollard::Docker, name: &str, variant: &ImageVariant) -> usize {
    let listed = timeout(WRITE_DEADLINE, client.list_images(None::<ListImagesOptions>)).await;
    let mut images = listed.ok().and_then(Result::ok).unwrap_or_default();
    images.retain(|image| image.repo_tags.iter().any(|tag| is_uploaded_image(tag)));
    let is_same_app = |tag: &String| tag.split(':').next() == name.split(':').next();
    images.sort_by_key(|image| (!image.repo_tags.iter().any(is_same_app), Reverse(image.created)));
    let mut n_present = 0;
    for image in images.iter().take(SEARCHED_MAX) {
        let Ok(Ok(inspected)) = timeout(READ_DEADLINE, client.inspect_image(&image.id)).await else { continue };
        let theirs = inspected.root_fs.and_then(|root| root.layers).unwrap_or_default();
        let shared = variant.layers.iter().zip(theirs).take_while(|(own, theirs)| own.digest.to_string() == *theirs);
        n_present = n_present.max(shared.count());
    }
    n_present
}

fn refusal(name: &str, reason: &str) -> Error {
    Error::Refused { status: 500, message: format!("cannot pull image {name}: {reason}") }
}
