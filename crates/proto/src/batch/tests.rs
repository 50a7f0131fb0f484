use std::io::Write as _;

use super::*;
use crate::stored::decode_message;
use crate::v1;

fn written(bodies: &[&[u8]]) -> Vec<u8> {
    let mut out = Vec::new();
    let mut writer = BatchWriter::new(0, &mut out);
    for (body, time_ms) in bodies.iter().zip([50, 40, 60]) {
        let properties = v1::Properties {
            group_key: "k".into(),
            content_type: "text/plain".into(),
            ..Default::default()
        };
        let message = v1::Message {
            body: body.to_vec().into(),
            properties: Some(properties),
            ..Default::default()
        };
        assert!(writer.push(&message, time_ms, usize::MAX, &mut out));
    }
    writer.finish(None, &mut out);
    out
}

/// The batch with each codec, and with both forms of snappy.
fn compressed(batch: &[u8]) -> Vec<Vec<u8>> {
    let (header, records) = batch.split_at(HEADER_BYTES);
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(records).unwrap();
    let mut lz4 = lz4_flex::frame::FrameEncoder::new(Vec::new());
    lz4.write_all(records).unwrap();
    let snappy = |bytes| snap::raw::Encoder::new().compress_vec(bytes).unwrap();
    let mut blocks = b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01".to_vec();
    for block in records.chunks(40).map(snappy) {
        blocks.put_u32(block.len() as u32);
        blocks.extend(block);
    }
    let forms = [
        (0, records.to_vec()),
        (1, gzip.finish().unwrap()),
        (2, snappy(records)),
        (2, blocks),
        (3, lz4.finish().unwrap()),
        (4, zstd::encode_all(records, 1).unwrap()),
    ];
    let with_header = |(codec, packed): (u8, Vec<u8>)| {
        let mut batch = [header, &packed].concat();
        batch[ATTRIBUTES + 1] = codec;
        batch
    };
    forms.map(with_header).into()
}

fn read(mut bytes: Vec<u8>, bytes_max: usize) -> Result<Vec<v1::Message>, BatchError> {
    seal(&mut bytes);
    let batch = Batch::new(bytes.into())?;
    batch.check()?;
    Ok(batch
        .unpack(bytes_max)?
        .messages()?
        .into_iter()
        .map(|stored| decode_message(stored).unwrap())
        .collect())
}

#[test]
fn records_are_read_with_every_codec() {
    for batch in compressed(&written(&[b"one", b"", b"three"])) {
        let messages = read(batch, 1_000).unwrap();
        let time = |it: &v1::Message| it.properties.clone()?.extra?.record_time_ms;
        let seen: Vec<_> = messages
            .iter()
            .map(|it| (&it.body[..], time(it).unwrap()))
            .collect();
        assert_eq!(seen, [(&b"one"[..], 50), (b"", 40), (b"three", 60)]);
        assert_eq!(
            (key_of(&messages[2]), messages[2].headers[0].key.as_str()),
            (Some(&b"k"[..]), "content-type")
        );
    }
}

#[test]
fn unpacking_stops_at_the_bound() {
    for batch in compressed(&written(&[&[0; 5_000]])) {
        assert_eq!(read(batch, 1_000), Err(BatchError::TooLarge(1_000)));
    }
}

#[test]
fn a_batch_with_an_unusual_ratio_is_unpacked_whole() {
    let plain = written(&[&vec![7; 3 << 20], b"last"]);
    for batch in compressed(&plain) {
        assert_eq!(read(batch, 4 << 20), read(plain.clone(), 4 << 20));
    }
}

#[test]
fn a_wrong_count_or_bytes_after_the_records_are_refused() {
    for batch in compressed(&written(&[b"one", b"two"])) {
        for count in [0, 1, 3, 1 << 31] {
            let mut batch = batch.clone();
            (&mut batch[COUNT..]).put_u32(count);
            (&mut batch[LAST_OFFSET_DELTA..]).put_u32(count.wrapping_sub(1));
            assert!(
                matches!(read(batch, 1_000), Err(BatchError::Malformed(_))),
                "{count}"
            );
        }
        assert!(matches!(
            read([batch, b"more bytes".to_vec()].concat(), 1_000),
            Err(BatchError::Malformed(_))
        ));
    }
}

#[test]
fn a_changed_byte_fails_the_checksum_and_never_changes_the_count() {
    for mut batch in compressed(&written(&[b"one", b"two"])) {
        seal(&mut batch);
        for (at, flipped) in (CRC..batch.len()).flat_map(|at| [(at, 1), (at, 0xff)]) {
            let mut batch = batch.clone();
            batch[at] ^= flipped;
            assert_eq!(
                Batch::new(batch.clone().into()).unwrap().check(),
                Err(BatchError::Checksum)
            );
            assert_eq!(read(batch, 1_000).map_or(2, |messages| messages.len()), 2);
        }
    }
}

#[test]
fn a_thinned_batch_keeps_its_codec_and_the_offsets_and_times_of_its_records() {
    for mut bytes in compressed(&written(&[b"one", b"two", b"three"])) {
        seal(&mut bytes);
        let whole = Batch::new(bytes.into()).unwrap();
        let records = whole.unpack(1_000).unwrap();
        assert_eq!(whole.thinned(&records, |_| true), Ok(Some(whole.clone())));
        assert_eq!(whole.thinned(&records, |_| false), Ok(None));

        let thin = whole.thinned(&records, |item| item == 1).unwrap().unwrap();
        assert_eq!(thin.attributes(), whole.attributes());
        assert_eq!((thin.count(), thin.offsets()), (1, 2));
        assert_eq!(i64::from_be_bytes(thin.field(MAX_TIME)), 40);
        let (left, mut seen) = (thin.unpack(1_000).unwrap(), Vec::new());
        left.each(|it| seen.push((it.item, it.time_ms, it.value)))
            .unwrap();
        assert_eq!(seen, [(1, 40, Some(&b"two"[..]))]);
        assert!(
            matches!(thin.check(), Err(BatchError::Malformed(_))),
            "it has a right checksum, but no producer may send it"
        );
    }
}
