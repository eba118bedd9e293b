//! Reads the output of `docker save`.
//!
//! Its layout depends on Docker's version and image store, but it always has a `manifest.json` that names the files.

use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read, Seek as _, SeekFrom, Write};

/// zstd's default. It compresses as well as gzip, and several times faster.
const COMPRESSION_LEVEL: i32 = 3;

const BUFFER_BYTES: usize = 256 << 10;

/// A saved image.
#[derive(Debug)]
pub struct SavedImage {
    file: File,
    /// The exact text of its configuration.
    pub config: String,
    pub architecture: String,
    /// The files of its layers, by the digest of their uncompressed content.
    layers: BTreeMap<String, Extent>,
    pub config_digest: String,
}

/// The place of a file in the archive.
#[derive(Clone, Copy, Debug)]
struct Extent {
    offset: u64,
    bytes: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Manifest {
    config: String,
    layers: Option<Vec<String>>,
}

impl SavedImage {
    pub fn read(mut file: File) -> io::Result<Self> {
        file.rewind()?;
        let mut files = BTreeMap::new();
        for entry in tar::Archive::new(&file).entries_with_seek()? {
            let entry = entry?;
            // A layer that occurs twice is a file and a link.
            if entry.header().entry_type().is_file() {
                let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
                files.insert(path, Extent { offset: entry.raw_file_position(), bytes: entry.size() });
            }
        }
        let read = |path: &str| {
            let extent = files.get(path).ok_or_else(|| io::Error::other(format!("it lacks {path}")))?;
            io::read_to_string(open(&file, *extent)?)
        };
        let [manifest]: [Manifest; 1] = serde_json::from_str(&read("manifest.json")?)?;
        let config = read(&manifest.config)?;
        let parsed: serde_json::Value = serde_json::from_str(&config)?;
        let digests = parsed["rootfs"]["diff_ids"].as_array().into_iter().flatten();
        let layers = digests.zip(manifest.layers.unwrap_or_default());
        let layers = layers.filter_map(|(digest, path)| Some((digest.as_str()?.to_owned(), *files.get(&path)?)));
        let mut config_digest = "sha256:".to_owned();
        for byte in Sha256::digest(&config) {
            let _ = write!(config_digest, "{byte:02x}");
        }
        let architecture = parsed["architecture"].as_str().unwrap_or_default().to_owned();
        Ok(Self { layers: layers.collect(), file, config, architecture, config_digest })
    }

    pub fn layer_digests(&self) -> impl Iterator<Item = &String> {
        self.layers.keys()
    }

    pub fn has(&self, digest: &str) -> bool {
        digest == self.config_digest || self.layers.contains_key(digest)
    }

    /// Writes a layer or the configuration, compressed with zstd.
    pub fn compress(&self, digest: &str, output: impl Write) -> io::Result<()> {
        let mut encoder = zstd::Encoder::new(output, COMPRESSION_LEVEL)?;
        // Lets a node notice a damaged file while it reads it.
        encoder.include_checksum(true)?;
        match self.layers.get(digest) {
            Some(extent) => drop(io::copy(&mut self.open_layer(*extent)?, &mut encoder)?),
            None => encoder.write_all(self.config.as_bytes())?,
        }
        encoder.finish()?.flush()
    }

    /// The containerd image store saves layers as it received them, which may be compressed.
    fn open_layer(&self, extent: Extent) -> io::Result<Box<dyn Read + '_>> {
        let mut stored = BufReader::with_capacity(BUFFER_BYTES, open(&self.file, extent)?);
        Ok(match stored.fill_buf()? {
            [0x1f, 0x8b, 0x08, ..] => Box::new(flate2::bufread::MultiGzDecoder::new(stored)),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Box::new(zstd::Decoder::with_buffer(stored)?),
            _ => Box::new(stored),
        })
    }
}

fn open(mut file: &File, extent: Extent) -> io::Result<io::Take<&File>> {
    file.seek(SeekFrom::Start(extent.offset))?;
    Ok(file.take(extent.bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn reads_plain_compressed_and_repeated_layers() {
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(b"two").unwrap();
        let config = json!({ "architecture": "arm64", "rootfs": { "diff_ids": ["1", "2", "3", "1"] } }).to_string();
        let manifest = json!([{ "Config": "c.json", "Layers": ["link", "blobs/2", "blobs/3", "a/layer.tar"] }]);
        let mut archive = tar::Builder::new(tempfile::tempfile().unwrap());
        let mut link = tar::Header::new_gnu();
        link.set_entry_type(tar::EntryType::Symlink);
        link.set_size(0);
        archive.append_link(&mut link, "link", "a/layer.tar").unwrap();
        for (path, content) in [
            ("a/layer.tar", b"one".to_vec()),
            ("blobs/2", gzip.finish().unwrap()),
            ("blobs/3", zstd::encode_all(&b"three"[..], 1).unwrap()),
            ("c.json", config.clone().into_bytes()),
            ("manifest.json", manifest.to_string().into_bytes()),
        ] {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            archive.append_data(&mut header, path, &content[..]).unwrap();
        }
        let image = SavedImage::read(archive.into_inner().unwrap()).unwrap();
        assert_eq!(image.architecture, "arm64");
        for (digest, expected) in
            [("1", "one"), ("2", "two"), ("3", "three"), (image.config_digest.as_str(), config.as_str())]
        {
            let mut compressed = Vec::new();
            image.compress(digest, &mut compressed).unwrap();
            assert_eq!(zstd::decode_all(&compressed[..]).unwrap(), expected.as_bytes());
        }
        assert!(!image.has("4"));
    }
}
