//! Unpacks the records of a batch, and stops at a bound.

use std::io::Read;

use bytes::Bytes;

use super::BatchError;

const DAMAGED: BatchError = BatchError::Malformed("its compressed records cannot be unpacked");
/// Java's and Python's clients cut snappy into blocks, behind this mark and two versions. librdkafka sends one bare block.
const SNAPPY_BLOCKS: &[u8] = b"\x82SNAPPY\0";

pub(super) fn unpack(codec: u16, packed: Bytes, bytes_max: usize) -> Result<Bytes, BatchError> {
    let (mut input, mut out) = (&packed[..], Vec::new());
    let mut read = |from: &mut dyn Read| {
        out.reserve(bytes_max.min(4 * packed.len()));
        match from.take(bytes_max as u64 + 1).read_to_end(&mut out) {
            Ok(bytes) if bytes > bytes_max => Err(BatchError::TooLarge(bytes_max)),
            read => read.map(drop).map_err(|_| DAMAGED),
        }
    };
    match codec {
        0 if packed.len() > bytes_max => return Err(BatchError::TooLarge(bytes_max)),
        0 => return Ok(packed),
        1 => read(&mut flate2::bufread::GzDecoder::new(&mut input))?,
        2 => snappy(std::mem::take(&mut input), bytes_max, &mut out)?,
        3 => read(&mut lz4_flex::frame::FrameDecoder::new(&mut input))?,
        4 => read(&mut zstd::Decoder::with_buffer(&mut input).map_err(|_| DAMAGED)?)?,
        other => return Err(BatchError::Codec(other)),
    }
    // Consumers might read more records from a rest than were checked here.
    input.is_empty().then(|| out.into()).ok_or(DAMAGED)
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
