//! The linked erasure code uses AVX2 or NEON. Without them, coding is ten times slower,
//! and no other test would notice.
#![cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
#![allow(clippy::unwrap_used, clippy::expect_used)]

use mucura_chunks::{ErasureCode, cpu_supported};
use mucura_runtime::{RealDisk, read_file};
use mucura_types::Profile;

#[test]
fn the_linked_erasure_code_uses_vector_shuffles() {
    // A use of the code, so that the linker does not drop it.
    let mut stripe = vec![1; 3 * 64];
    ErasureCode::new(Profile::new(2, 1)).unwrap().encode_stripe(&mut stripe).unwrap();

    let binary = read_file(&RealDisk, "/proc/self/exe".as_ref(), 1 << 30).unwrap();
    for symbol in ["reedsolomon_gal_mul", "reedsolomon_gal_mul_xor"] {
        let code = code_of(&binary, symbol).expect("a symbol of the erasure code's C part");
        assert!(has_vector_shuffle(code), "{symbol} has no vector shuffle");
    }
    assert!(cpu_supported(), "this machine cannot run what was compiled");
}

/// `vpshufb ymm, ymm, ymm`: VEX.256.66.0F38 00.
#[cfg(target_arch = "x86_64")]
fn has_vector_shuffle(code: &[u8]) -> bool {
    code.windows(5).any(|bytes| {
        bytes[0] == 0xc4 && bytes[1] & 0x1f == 0x02 && bytes[2] & 0x07 == 0x05 && bytes[3] == 0x00
    })
}

/// NEON's `tbl`, with any registers and any length of table.
#[cfg(target_arch = "aarch64")]
fn has_vector_shuffle(code: &[u8]) -> bool {
    code.as_chunks().0.iter().any(|bytes| u32::from_le_bytes(*bytes) & 0xbfe0_9c00 == 0x0e00_0000)
}

/// The machine code of a symbol in an ELF file of 64 bits, little-endian.
fn code_of<'a>(elf: &'a [u8], symbol: &str) -> Option<&'a [u8]> {
    let half = |at: usize| Some(usize::from(u16::from_le_bytes(elf.get(at..at + 2)?.try_into().ok()?)));
    let word = |at: usize| usize::try_from(u32::from_le_bytes(elf.get(at..at + 4)?.try_into().ok()?)).ok();
    let long = |at: usize| usize::try_from(u64::from_le_bytes(elf.get(at..at + 8)?.try_into().ok()?)).ok();
    let (table, size, count) = (long(0x28)?, half(0x3a)?, half(0x3c)?);
    let section = |index: usize| table + index * size;
    let symtab = (0..count).map(section).find(|&at| word(at + 4) == Some(2))?;
    let strings = long(section(word(symtab + 0x28)?) + 0x18)?;
    let (start, len) = (long(symtab + 0x18)?, long(symtab + 0x20)?);
    let named = |at: &usize| {
        let name = word(*at).and_then(|offset| elf.get(strings + offset..)).unwrap_or_default();
        name.strip_prefix(symbol.as_bytes()).is_some_and(|rest| rest.first() == Some(&0))
    };
    let entry = (start..start + len).step_by(24).find(named)?;
    let home = section(half(entry + 6)?);
    let offset = long(home + 0x18)? + long(entry + 8)? - long(home + 0x10)?;
    elf.get(offset..offset + long(entry + 16)?)
}
