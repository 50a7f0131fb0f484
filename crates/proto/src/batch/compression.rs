//! Unpacks the records of a batch, and stops at a bound. Packs those of a thinned batch again.

use std::io::{self, Read, Write as _};

use bytes::{BufMut as _, Bytes};
use lz4_flex::frame::{BlockSize, FrameEncoder, FrameInfo};

use super::BatchError;

const DAMAGED: BatchError = BatchError::Malformed("its compressed records cannot be unpacked");
/// Java's and Python's clients cut snappy into blocks, behind this mark and two versions. librdkafka sends one bare block.
const SNAPPY_BLOCKS: &[u8] = b"\x82SNAPPY\0";
/// The size of such a block, as Java's client has it.
const SNAPPY_BLOCK_BYTES: usize = 32 << 10;
/// A batch is unpacked twice if it exceeds both this ratio and this size.
const USUAL_RATIO_MAX: usize = 16;
const USUAL_BYTES_MAX: usize = 1 << 20;

/// Uses the fastest level, since a fetch may wait for it.
pub(super) fn pack(codec: u16, records: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
    match codec {
        1 => {
            let mut gzip = flate2::write::GzEncoder::new(out, flate2::Compression::fast());
            gzip.write_all(records)?;
            gzip.finish()?;
        }
        2 => {
            out.put_slice(SNAPPY_BLOCKS);
            out.put_slice(&[0, 0, 0, 1, 0, 0, 0, 1]);
            for block in records.chunks(SNAPPY_BLOCK_BYTES) {
                let packed = snap::raw::Encoder::new().compress_vec(block)?;
                out.put_u32(packed.len() as u32);
                out.put_slice(&packed);
            }
        }
        3 => {
            let info = FrameInfo::new().block_size(BlockSize::Max64KB);
            let mut lz4 = FrameEncoder::with_frame_info(info, out);
            lz4.write_all(records)?;
            lz4.finish()?;
        }
        4 => out.put_slice(&zstd::bulk::compress(records, 1)?),
        _ => out.put_slice(records),
    }
    Ok(())
}

pub(super) fn unpack(codec: u16, packed: Bytes, bytes_max: usize) -> Result<Bytes, BatchError> {
    let mut out = Vec::new();
    match codec {
        0 if packed.len() > bytes_max => return Err(BatchError::TooLarge(bytes_max)),
        0 => return Ok(packed),
        2 => snappy(&packed, bytes_max, &mut out)?,
        _ => {
            // What unpacks to more than usual is only counted at first. So a batch that is refused for its size takes little memory, and the
            // allocator is not left with every size of a buffer that doubled, once for each thread that unpacks.
            let usual_max = (USUAL_RATIO_MAX * packed.len()).max(USUAL_BYTES_MAX);
            out.reserve(bytes_max.min(4 * packed.len()));
            let bytes = stream(codec, &packed, bytes_max, usual_max, &mut out)?;
            if bytes > out.len() {
                out = Vec::with_capacity(bytes);
                stream(codec, &packed, bytes_max, bytes, &mut out)?;
            }
        }
    }
    Ok(out.into())
}

/// Returns the unpacked size, and keeps only the first `kept_max` bytes.
fn stream(
    codec: u16,
    mut input: &[u8],
    bytes_max: usize,
    kept_max: usize,
    out: &mut Vec<u8>,
) -> Result<usize, BatchError> {
    let mut read = |from: &mut dyn Read| -> io::Result<usize> {
        let mut from = from.take(bytes_max as u64 + 1);
        let kept = (&mut from).take(kept_max as u64).read_to_end(out)?;
        if kept < kept_max {
            return Ok(kept);
        }
        Ok(kept + io::copy(&mut from, &mut io::sink())? as usize)
    };
    let bytes = match codec {
        1 => read(&mut flate2::bufread::GzDecoder::new(&mut input)),
        3 => read(&mut lz4_flex::frame::FrameDecoder::new(&mut input)),
        4 => zstd::Decoder::with_buffer(&mut input).and_then(|mut zstd| read(&mut zstd)),
        other => return Err(BatchError::Codec(other)),
    };
    match bytes {
        Ok(bytes) if bytes > bytes_max => Err(BatchError::TooLarge(bytes_max)),
        // Consumers might read more records from a rest than were checked here.
        Ok(bytes) if input.is_empty() => Ok(bytes),
        _ => Err(DAMAGED),
    }
}

fn snappy(packed: &[u8], bytes_max: usize, out: &mut Vec<u8>) -> Result<(), BatchError> {
    let mut append = |block: &[u8]| {
        let (start, bytes) = (
            out.len(),
            snap::raw::decompress_len(block).map_err(|_| DAMAGED)?,
        );
        if bytes > bytes_max - start {
            return Err(BatchError::TooLarge(bytes_max));
        }
        out.resize(start + bytes, 0);
        snap::raw::Decoder::new()
            .decompress(block, &mut out[start..])
            .map(drop)
            .map_err(|_| DAMAGED)
    };
    let Some(mut rest) = packed
        .strip_prefix(SNAPPY_BLOCKS)
        .and_then(|rest| rest.get(8..))
    else {
        return append(packed);
    };
    while !rest.is_empty() {
        let (length, after) = rest.split_first_chunk().ok_or(DAMAGED)?;
        let block;
        (block, rest) = after
            .split_at_checked(u32::from_be_bytes(*length) as usize)
            .ok_or(DAMAGED)?;
        append(block)?;
    }
    Ok(())
}
