//! MD5 (RFC 1321) of one stream, or of up to eight at once in the lanes of a vector.
//!
//! Each step of MD5 needs the result of the one before, so a single stream leaves most of a core idle. Eight streams
//! take little longer than one. The libraries that use this hash only whole messages, but a body arrives in pieces.

use std::hint::black_box;
use std::num::Wrapping;
use std::ops::{Add, BitAnd, BitOr, BitXor, Not};

use fearless_simd::prelude::*;
use fearless_simd::{Level, dispatch, u8x16, u32x4, u32x8};

/// The number of streams that [`Md5::update_many`] hashes in one pass.
pub const MD5_LANES: usize = 8;

const BLOCK_BYTES: usize = 64;
type Block = [u8; BLOCK_BYTES];

/// The integer part of 2^32 times the absolute sine of 1 to 64.
#[rustfmt::skip]
const SINES: [u32; 64] = [
    0xd76a_a478, 0xe8c7_b756, 0x2420_70db, 0xc1bd_ceee, 0xf57c_0faf, 0x4787_c62a, 0xa830_4613, 0xfd46_9501,
    0x6980_98d8, 0x8b44_f7af, 0xffff_5bb1, 0x895c_d7be, 0x6b90_1122, 0xfd98_7193, 0xa679_438e, 0x49b4_0821,
    0xf61e_2562, 0xc040_b340, 0x265e_5a51, 0xe9b6_c7aa, 0xd62f_105d, 0x0244_1453, 0xd8a1_e681, 0xe7d3_fbc8,
    0x21e1_cde6, 0xc337_07d6, 0xf4d5_0d87, 0x455a_14ed, 0xa9e3_e905, 0xfcef_a3f8, 0x676f_02d9, 0x8d2a_4c8a,
    0xfffa_3942, 0x8771_f681, 0x6d9d_6122, 0xfde5_380c, 0xa4be_ea44, 0x4bde_cfa9, 0xf6bb_4b60, 0xbebf_bc70,
    0x289b_7ec6, 0xeaa1_27fa, 0xd4ef_3085, 0x0488_1d05, 0xd9d4_d039, 0xe6db_99e5, 0x1fa2_7cf8, 0xc4ac_5665,
    0xf429_2244, 0x432a_ff97, 0xab94_23a7, 0xfc93_a039, 0x655b_59c3, 0x8f0c_cc92, 0xffef_f47d, 0x8584_5dd1,
    0x6fa8_7e4f, 0xfe2c_e6e0, 0xa301_4314, 0x4e08_11a1, 0xf753_7e82, 0xbd3a_f235, 0x2ad7_d2bb, 0xeb86_d391,
];
/// For each round, the rotations of its steps, which repeat after four.
const ROTATIONS: [[u32; 4]; 4] = [[7, 12, 17, 22], [5, 9, 14, 20], [4, 11, 16, 23], [6, 10, 15, 21]];
/// For each round, the first word of the block that it adds, and the distance to the next.
const WORD_ORDER: [(usize, usize); 4] = [(0, 1), (1, 5), (5, 3), (0, 7)];

/// The MD5 of the bytes so far.
#[derive(Clone)]
pub struct Md5 {
    state: [u32; 4],
    /// Begins with the bytes after the last whole block.
    partial: Block,
    len: u64,
}

impl Default for Md5 {
    fn default() -> Self {
        Self {
            state: [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476],
            partial: [0; BLOCK_BYTES],
            len: 0,
        }
    }
}

impl Md5 {
    pub fn update(&mut self, bytes: &[u8]) {
        let blocks = self.take_edges(bytes);
        hash_blocks(&mut self.state, blocks);
    }

    /// Adds bytes to each of several hashes. They may have any lengths, but equal ones are fastest.
    pub fn update_many<'a>(streams: impl IntoIterator<Item = (&'a mut Self, &'a [u8])>) {
        Self::update_many_with(Level::new(), streams);
    }

    pub fn finish(mut self) -> [u8; 16] {
        let bits = self.len.wrapping_mul(8);
        self.update(&[0x80]);
        self.update(&[0; BLOCK_BYTES][..(2 * BLOCK_BYTES - 8 - self.partial_len()) % BLOCK_BYTES]);
        self.update(&bits.to_le_bytes());
        let mut digest = [0; 16];
        digest.copy_from_slice(self.state.map(u32::to_le_bytes).as_flattened());
        digest
    }

    fn update_many_with<'a>(
        instructions: Level,
        streams: impl IntoIterator<Item = (&'a mut Self, &'a [u8])>,
    ) {
        let lane = |(md5, bytes): (&'a mut Self, &'a [u8])| Lane {
            blocks: md5.take_edges(bytes),
            state: &mut md5.state,
        };
        let mut lanes: Vec<Lane<'a>> = streams.into_iter().map(lane).collect();
        loop {
            lanes.retain(|lane| !lane.blocks.is_empty());
            let count = lanes.len().min(MD5_LANES);
            match &mut lanes[..count] {
                [] => return,
                [only] => return hash_blocks(only.state, only.blocks),
                several => dispatch!(instructions, simd => hash_lanes(simd, several)),
            }
        }
    }

    /// Completes the partial block with the first of `bytes`, and begins a new one with the last. Returns the whole
    /// blocks in between, which the caller must hash next.
    fn take_edges<'a>(&mut self, bytes: &'a [u8]) -> &'a [Block] {
        let filled = self.partial_len();
        let (head, rest) = bytes.split_at(bytes.len().min((BLOCK_BYTES - filled) % BLOCK_BYTES));
        self.partial[filled..filled + head.len()].copy_from_slice(head);
        if filled + head.len() == BLOCK_BYTES {
            hash_blocks(&mut self.state, &[self.partial]);
        }
        let (blocks, tail) = rest.as_chunks();
        self.partial[..tail.len()].copy_from_slice(tail);
        self.len = self.len.wrapping_add(bytes.len() as u64);
        blocks
    }

    fn partial_len(&self) -> usize {
        usize::from(self.len.to_le_bytes()[0]) % BLOCK_BYTES
    }
}

/// A stream with the blocks that are still to be hashed.
struct Lane<'a> {
    state: &'a mut [u32; 4],
    blocks: &'a [Block],
}

fn hash_blocks(state: &mut [u32; 4], blocks: &[Block]) {
    let (mut words, sines) = (state.map(Wrapping), opaque_sines());
    for block in blocks {
        let (block, _) = block.as_chunks();
        compress(&mut words, |word, step| Wrapping(u32::from_le_bytes(block[word])) + Wrapping(sines[step]));
    }
    *state = words.map(|word| word.0);
}

/// Hashes as many blocks of each lane as the shortest has. There are one to eight lanes.
///
/// This and all that it calls must be inlined, to be compiled for the instructions that `simd` stands for.
#[inline(always)]
fn hash_lanes<S: Simd>(simd: S, lanes: &mut [Lane<'_>]) {
    let count = lanes.iter().map(|lane| lane.blocks.len()).min().unwrap_or(0);
    // Unused lanes repeat the others, and their results are ignored.
    let lane = |index: usize| &lanes[index % lanes.len()];
    let inputs: [&[Block]; MD5_LANES] = std::array::from_fn(|index| &lane(index).blocks[..count]);
    let (zero, sines) = (u32x8::splat(simd, 0), opaque_sines());
    let mut state = [zero; 4];
    for (word, vector) in state.iter_mut().enumerate() {
        *vector = u32x8::load_array(simd, std::array::from_fn(|index| lane(index).state[word]));
    }
    for block in 0..count {
        let mut words = [zero; 16];
        for (quarter, words) in words.as_chunks_mut().0.iter_mut().enumerate() {
            let mut of_lanes = [u32x4::splat(simd, 0); MD5_LANES];
            for (vector, input) in of_lanes.iter_mut().zip(inputs) {
                *vector = u8x16::from_slice(simd, &input[block][16 * quarter..][..16]).bitcast();
            }
            *words = transpose(of_lanes);
        }
        compress(
            &mut state,
            #[inline(always)]
            |word, step| words[word] + sines[step],
        );
    }
    for (index, lane) in lanes.iter_mut().enumerate() {
        *lane.state = state.map(|vector| vector[index]);
        lane.blocks = &lane.blocks[count..];
    }
}

/// Turns four words of each lane into one vector for each word.
#[inline(always)]
fn transpose<S: Simd>([l0, l1, l2, l3, l4, l5, l6, l7]: [u32x4<S>; MD5_LANES]) -> [u32x8<S>; 4] {
    let (even_low, odd_low) = l0.combine(l1).deinterleave(l2.combine(l3));
    let (even_high, odd_high) = l4.combine(l5).deinterleave(l6.combine(l7));
    let ((w0, w2), (w1, w3)) = (even_low.deinterleave(even_high), odd_low.deinterleave(odd_high));
    [w0, w1, w2, w3]
}

/// The compiler would add a known constant last, which makes every step wait for one more addition.
fn opaque_sines() -> &'static [u32; 64] {
    black_box(&SINES)
}

/// A word of 32 bits of one stream, or one of each lane.
trait Word:
    Copy
    + Add<Output = Self>
    + BitAnd<Output = Self>
    + BitOr<Output = Self>
    + BitXor<Output = Self>
    + Not<Output = Self>
{
    fn rotated(self, bits: u32) -> Self;
}

impl Word for Wrapping<u32> {
    #[inline(always)]
    fn rotated(self, bits: u32) -> Self {
        Self(self.0.rotate_left(bits))
    }
}

impl<S: Simd> Word for u32x8<S> {
    #[inline(always)]
    fn rotated(self, bits: u32) -> Self {
        (self << bits) | (self >> (32 - bits))
    }
}

/// The 64 steps for one block. `input` returns the sum of a word of the block and the sine of a step.
#[inline(always)]
fn compress<W: Word>(state: &mut [W; 4], input: impl Fn(usize, usize) -> W) {
    let [mut a, mut b, mut c, mut d] = *state;
    // The steps are written out, so that their rotations and positions are constants.
    macro_rules! steps {
        ($($step:literal)*) => {$(
            (a, b, c, d) = (d, step::<W, $step>([a, b, c, d], &input), b, c);
        )*};
    }
    steps!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31);
    steps!(32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60 61 62 63);
    *state = [state[0] + a, state[1] + b, state[2] + c, state[3] + d];
}

#[inline(always)]
fn step<W: Word, const STEP: usize>([a, b, c, d]: [W; 4], input: &impl Fn(usize, usize) -> W) -> W {
    let round = STEP / 16;
    let (first, distance) = WORD_ORDER[round];
    let sum = a + input((first + distance * STEP) % 16, STEP);
    // `b` is the result of the step before, so each function uses it as late as it can.
    let sum = match round {
        0 => sum + (d ^ (b & (c ^ d))),
        1 => sum + (c & !d) + (b & d),
        2 => sum + (b ^ (c ^ d)),
        _ => sum + (c ^ (b | !d)),
    };
    b + sum.rotated(ROTATIONS[round][STEP % 4])
}

#[cfg(test)]
mod tests {
    use ::md5::Digest as _;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// Every instruction set of this processor.
    fn instruction_sets() -> Vec<Level> {
        let best = Level::new();
        #[cfg(target_arch = "x86_64")]
        let older = [best.as_avx2().map(Level::Avx2), best.as_sse4_2().map(Level::Sse4_2)];
        #[cfg(not(target_arch = "x86_64"))]
        let older: [Option<Level>; 0] = [];
        older.into_iter().flatten().chain([best, Level::baseline()]).collect()
    }

    #[test]
    fn every_length_of_padding_gives_the_hash_of_the_library() {
        let bytes: Vec<u8> = (0..200).collect();
        for len in 0..bytes.len() {
            let mut md5 = Md5::default();
            md5.update(&bytes[..len]);
            assert_eq!(md5.finish()[..], ::md5::Md5::digest(&bytes[..len])[..], "{len} bytes");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        /// Each stream has three pieces: the first and the last are hashed with those of the others.
        #[test]
        fn streams_in_pieces_give_the_hashes_of_the_library(streams in vec(vec(vec(any::<u8>(), 0..400), 3), 0..20)) {
            for instructions in instruction_sets() {
                let mut hashes = vec![Md5::default(); streams.len()];
                let pieces = |index: usize| streams.iter().map(|pieces| &pieces[index][..]).collect::<Vec<_>>();
                Md5::update_many_with(instructions, hashes.iter_mut().zip(pieces(0)));
                hashes.iter_mut().zip(pieces(1)).for_each(|(md5, piece)| md5.update(piece));
                Md5::update_many_with(instructions, hashes.iter_mut().zip(pieces(2)));
                for (md5, pieces) in hashes.into_iter().zip(&streams) {
                    prop_assert_eq!(&md5.finish()[..], &::md5::Md5::digest(pieces.concat())[..], "{:?}", instructions);
                }
            }
        }
    }
}
