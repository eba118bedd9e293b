//! `GET /v3/images`.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::image_copies::lacks_copies;
use cluster::{Blob, Timestamp};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use wire::{time, v3};

pub(super) async fn list(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    let reliable = state.reliable_agents();
    let mut stored: Vec<_> = state.stored_images().collect();
    stored.sort_by_key(|(_, image)| Reverse(image.uploaded));
    let mut images = Vec::new();
    for (name, image) in stored {
        let holders = |is_lost: bool| {
            state.holders(image).filter(|node| node.is_lost() == is_lost).map(|node| node.id().to_string()).collect()
        };
        let blobs: BTreeSet<&Blob> = image.blobs().collect();
        let age_ms = state.moment().since_ms(image.uploaded);
        images.push(v3::Image {
            name: name.clone(),
            architectures: image.variants.iter().map(|variant| variant.architecture.clone()).collect(),
            bytes: blobs.iter().map(|blob| blob.bytes).sum(),
            uploaded_at: time::print(Timestamp(state.time().0.saturating_sub(age_ms))),
            nodes: holders(false),
            lost_nodes: holders(true),
            replicating: lacks_copies(image, &reliable),
        });
    }
    ok(&v3::ImageList { images, cannot_upload: state.upload_blocker(), can_build: state.can_build() })
}
