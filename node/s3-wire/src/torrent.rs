//! Writes BitTorrent metainfo files (BEP 3) that name the object's URL as a web seed (BEP 19).

use bendy::encoding::{AsString, Encoder};
use sha1::{Digest as _, Sha1};

const PIECE_BYTES_MIN: u64 = 256 << 10;
const PIECES_MAX: u64 = 2048;

/// The piece length depends only on the size, so that all sites give an object the same info hash.
fn piece_bytes(size: u64) -> u64 {
    size.div_ceil(PIECES_MAX).next_power_of_two().max(PIECE_BYTES_MIN)
}

/// Hashes an object piece by piece.
pub struct PieceHasher {
    piece_bytes: usize,
    filled: usize,
    current: Sha1,
    hashes: Vec<u8>,
}

impl PieceHasher {
    pub fn new(size: u64) -> Self {
        let piece_bytes = usize::try_from(piece_bytes(size)).unwrap_or(usize::MAX);
        Self { piece_bytes, filled: 0, current: Sha1::new(), hashes: Vec::new() }
    }

    pub fn update(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let (head, rest) = bytes.split_at(bytes.len().min(self.piece_bytes - self.filled));
            self.current.update(head);
            (self.filled, bytes) = (self.filled + head.len(), rest);
            if self.filled == self.piece_bytes {
                self.end_piece();
            }
        }
    }

    fn end_piece(&mut self) {
        self.hashes.extend(self.current.finalize_reset());
        self.filled = 0;
    }

    /// The SHA-1 hashes of all pieces, one after the other.
    pub fn finish(mut self) -> Vec<u8> {
        if self.filled > 0 {
            self.end_piece();
        }
        self.hashes
    }
}

/// The torrent of an object. Its file has the last segment of the key as its name.
pub fn metainfo(key: &str, size: u64, pieces: &[u8], web_seed: &str) -> Option<Vec<u8>> {
    // Clients create a file of this name, so it must not be a path.
    let last = key.rsplit(['/', '\\']).next().filter(|name| !["", ".", ".."].contains(name));
    let name = last.unwrap_or("download").replace(char::is_control, "_");
    let mut encoder = Encoder::new();
    let written = encoder.emit_dict(|mut torrent| {
        torrent.emit_pair_with(b"info", |value| {
            value.emit_dict(|mut info| {
                info.emit_pair(b"length", size)?;
                info.emit_pair(b"name", &name)?;
                info.emit_pair(b"piece length", piece_bytes(size))?;
                info.emit_pair(b"pieces", AsString(pieces))
            })
        })?;
        torrent.emit_pair(b"url-list", vec![web_seed])
    });
    written.ok().and_then(|()| encoder.get_output().ok())
}
