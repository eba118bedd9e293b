//! Removes base backups and WAL that are older than the recovery window.

use super::archive::{Archive, Summary};
use super::catalog::Catalog;
use model::Timestamp;

/// Removes what no time since `cutoff` needs from an archive, and from the earlier archives of its app.
pub(super) async fn expire(
    archive: &Archive,
    catalog: &mut Catalog,
    summary: &Summary,
    cutoff: Timestamp,
) -> Result<(), String> {
    trim(archive, catalog, summary, cutoff).await?;
    let mut expired = expired_archives(archive.summaries_of_app().await?, summary, cutoff);
    // After a volume is lost or cleared, the archive of its empty replacement must not push out the last of the data.
    if let Some(last) = expired.pop_if(|last| !last.spans.is_empty()) {
        let archive = archive.sibling(last.archive);
        trim(&archive, &mut archive.catalog(last.segment_bytes).await?, &last, cutoff).await?;
    }
    for old in expired {
        archive.sibling(old.archive).remove_all(old).await?;
    }
    Ok(())
}

async fn trim(archive: &Archive, catalog: &mut Catalog, summary: &Summary, cutoff: Timestamp) -> Result<(), String> {
    let keys = catalog.expire(cutoff);
    if !keys.is_empty() {
        archive.save_summary(&Summary { spans: catalog.spans(summary.idle), ..summary.clone() }).await?;
    }
    archive.remove(&keys).await
}

/// Returns this cluster's other archives that ended before `cutoff`. The newest that can be restored is last.
fn expired_archives(mut all: Vec<Summary>, own: &Summary, cutoff: Timestamp) -> Vec<Summary> {
    all.retain(|other| other.archive != own.archive && other.cluster == own.cluster && other.updated < cutoff);
    all.sort_by_key(|other| (!other.spans.is_empty(), other.updated));
    all
}

#[cfg(test)]
mod tests {
    use super::super::archive::all_summaries;
    use super::super::catalog::{Object, Segment};
    use super::*;
    use crate::data::objects::Store;
    use model::{AppId, ArchiveId, ClusterId};

    const SEGMENT_BYTES: u64 = 16 << 20;

    /// Writes an archive with base backups at `start` and 10 ms later, each in a segment that is sealed 5 ms after it.
    async fn write(store: &Store, id: u32, cluster: u64, start: u64) -> (Archive, Catalog, Summary) {
        let app = AppId::parse("/shop/db").unwrap();
        let archive = Archive::new(store, &app, ArchiveId(id));
        let mut catalog = archive.catalog(SEGMENT_BYTES).await.unwrap();
        for number in [0, 1] {
            let (segment, time) = (Segment { timeline: 1, number }, Timestamp(start + number * 10));
            for key in [catalog.base_key(segment, segment, time), catalog.segment_key(segment, Some(time.plus_ms(5)))] {
                let object = Object { key, bytes: 1 };
                archive.put(&object, &b"x"[..]).await.unwrap();
                catalog.add(object);
            }
        }
        let summary = Summary {
            app,
            archive: archive.id,
            cluster: ClusterId(cluster),
            service: "postgres:17".to_owned(),
            segment_bytes: SEGMENT_BYTES,
            timeline: 1,
            position: 0,
            updated: Timestamp(start + 15),
            idle: None,
            spans: catalog.spans(None),
        };
        archive.save_summary(&summary).await.unwrap();
        (archive, catalog, summary)
    }

    #[tokio::test]
    async fn keeps_the_window_the_last_of_replaced_data_and_all_of_other_clusters() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(&store::Args::default().check(dir.path().to_str().unwrap()).unwrap()).unwrap();
        write(&store, 1, 2, 100).await;
        write(&store, 2, 1, 200).await;
        write(&store, 3, 1, 300).await;
        write(&store, 4, 1, 400).await;
        let (archive, mut catalog, summary) = write(&store, 5, 1, 400).await;
        expire(&archive, &mut catalog, &summary, Timestamp(412)).await.unwrap();

        let summaries = all_summaries(&store).await.unwrap();
        let windows = summaries.iter().flat_map(Summary::windows);
        let shown: Vec<_> = windows.map(|window| (window.archive.0, window.from.0, window.until.0)).collect();
        assert_eq!(shown, [(1, 100, 115), (3, 310, 315), (4, 400, 415), (5, 410, 415)]);
        for (id, n_expected) in [(1, 2), (2, 0), (3, 1), (4, 2), (5, 1)] {
            let stored = archive.sibling(ArchiveId(id)).catalog(SEGMENT_BYTES).await.unwrap();
            assert_eq!((stored.bases.len(), stored.segments.len()), (n_expected, n_expected), "{id}");
        }
    }
}
