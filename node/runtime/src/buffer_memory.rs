//! Memory for transfer buffers, which lies in transparent huge pages where the system allows that.
//!
//! Huge pages make hashing, copying and direct I/O cheaper. The heap must not get them, because one live record would
//! keep 2 MiB resident. So large buffers are cut from mappings of their own.

use std::ops::{Deref, DerefMut};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use mmap_rs::{MmapFlags, MmapMut, MmapOptions};

use crate::DIRECT_IO_ALIGN;

const MODE_FILE: &str = "/sys/kernel/mm/transparent_hugepage/enabled";
/// Smaller buffers belong to small objects, for which huge pages save nothing.
const LARGE_BYTES: usize = 1 << 20;
/// Most buffers are smaller than a huge page, so they must lie next to each other.
const MAPPING_BYTES: usize = 64 << 20;

static HAS_HUGE_PAGES: AtomicBool = AtomicBool::new(false);
/// The end of the newest mapping, which no buffer has used yet.
static UNUSED: Mutex<Option<MmapMut>> = Mutex::new(None);

/// Gives huge pages to the large buffers of this process, if the system's mode is `madvise`. In the mode `always`, the
/// heap would get them too, so they stay disabled, as the allocator has set them.
pub fn enable_huge_pages_for_buffers() {
    let is_on_request = std::fs::read_to_string(MODE_FILE).is_ok_and(|mode| mode.contains("[madvise]"));
    let is_enabled = is_on_request && rustix::thread::disable_transparent_huge_pages(false).is_ok();
    HAS_HUGE_PAGES.store(is_enabled, Ordering::Relaxed);
}

/// The bytes of one transfer buffer. They are aligned for direct I/O.
pub struct BufferMemory(Pages);

enum Pages {
    Heap { bytes: Vec<u8>, start: usize },
    Mapped(MmapMut),
}

impl BufferMemory {
    pub fn zeroed(len: usize) -> Self {
        if len >= LARGE_BYTES
            && HAS_HUGE_PAGES.load(Ordering::Relaxed)
            && let Some(mapping) = map(len)
        {
            return Self(Pages::Mapped(mapping));
        }
        let mut bytes = vec![0; len + DIRECT_IO_ALIGN];
        let start = bytes.as_ptr().addr().wrapping_neg() % DIRECT_IO_ALIGN;
        bytes.truncate(start + len);
        Self(Pages::Heap { bytes, start })
    }
}

/// Fails if `len` is not a number of whole pages, or if the system has no more addresses.
fn map(len: usize) -> Option<MmapMut> {
    let mut unused = UNUSED.lock().unwrap_or_else(PoisonError::into_inner);
    if unused.as_ref().is_none_or(|unused| unused.size() <= len) {
        let options = MmapOptions::new(MAPPING_BYTES).ok()?.with_flags(MmapFlags::TRANSPARENT_HUGE_PAGES);
        *unused = options.map_mut().ok();
    }
    unused.as_mut()?.split_to(len).ok()
}

impl Default for BufferMemory {
    fn default() -> Self {
        Self(Pages::Heap { bytes: Vec::new(), start: 0 })
    }
}

impl Deref for BufferMemory {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match &self.0 {
            Pages::Heap { bytes, start } => &bytes[*start..],
            Pages::Mapped(bytes) => bytes,
        }
    }
}

impl DerefMut for BufferMemory {
    fn deref_mut(&mut self) -> &mut [u8] {
        match &mut self.0 {
            Pages::Heap { bytes, start } => &mut bytes[*start..],
            Pages::Mapped(bytes) => bytes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffers_are_aligned_zeroed_and_independent_with_and_without_huge_pages() {
        let lens =
            [1, LARGE_BYTES, LARGE_BYTES + 1, 3 * LARGE_BYTES, MAPPING_BYTES - LARGE_BYTES, MAPPING_BYTES];
        let mut buffers = Vec::from(lens.map(BufferMemory::zeroed));
        enable_huge_pages_for_buffers();
        buffers.extend(lens.map(BufferMemory::zeroed));
        for (buffer, len) in buffers.iter_mut().zip(lens.iter().cycle()) {
            assert_eq!((buffer.len(), buffer.as_ptr().addr() % DIRECT_IO_ALIGN), (*len, 0));
            assert_eq!((buffer[0], buffer[len - 1]), (0, 0));
            (buffer[0], buffer[len - 1]) = (1, 1);
        }
        // Each buffer outlives its neighbour in the mapping.
        for buffer in buffers {
            assert_eq!((buffer.first(), buffer.last()), (Some(&1), Some(&1)));
        }
    }
}
