//! Answers a Produce request that is too large to be kept in memory. With a closed connection instead, its producer would repeat it for minutes.

use bytes::BufMut as _;
use ticketrail_gateway::limits::CALL_TIME_MAX;
use tokio::time::Instant;

use super::input::Input;
use super::table::refuse;
use super::{Close, Connection};
use crate::call::NOTICES;
use crate::error::{Code, Error};
use crate::limits::{ITEMS_MAX, OUTLINE_BYTES_MAX};
use crate::wire::{Header, ProduceRequest, Request as _};

impl Connection {
    /// `length` is that of the frame, which is next in the input.
    pub(super) async fn refuse_oversized(&mut self, length: usize) -> Result<(), Close> {
        let why = format!(
            "a Produce request may have at most {} bytes; lower the producer's `max.request.size` or `message.max.bytes`",
            self.input.frame_bytes_max
        );
        NOTICES.once(&why);
        self.answer_all().await?;
        let mut outline = Outline {
            input: &mut self.input,
            left: length,
            due: Instant::now() + CALL_TIME_MAX,
            is_flexible: false,
            kept: Vec::new(),
        };
        outline.read().await?;
        let header = Header::of(outline.kept.into()).map_err(|_| Close)?;
        let error = Error::new(Code::MessageTooLarge, why);
        let refusal = refuse::<ProduceRequest>(&header, &error, ITEMS_MAX).ok_or(Close)?;
        self.respond(&ProduceRequest::API, &header, &*refusal);
        self.answer_all().await
    }
}

/// Copies a request as it arrives, but without its records and its tagged fields.
struct Outline<'a> {
    input: &'a mut Input,
    /// The bytes of the frame that are still to come.
    left: usize,
    due: Instant,
    is_flexible: bool,
    kept: Vec<u8>,
}

impl Outline<'_> {
    async fn read(&mut self) -> Result<(), Close> {
        // The key, the version, the correlation id and the client id.
        self.number(2).await?;
        let version = self.number(2).await? as i16;
        if !ProduceRequest::API.versions.contains(&version) {
            return Err(Close);
        }
        self.number(4).await?;
        self.string().await?;
        self.is_flexible = version >= ProduceRequest::API.flexible_from;
        self.tags().await?;
        if version >= 3 {
            self.string().await?;
        }
        // The acks and the timeout.
        self.number(6).await?;
        for _ in 0..self.length(4).await? {
            self.string().await?;
            for _ in 0..self.length(4).await? {
                self.number(4).await?;
                let at = self.kept.len();
                let records = self.length(4).await?;
                self.skip(records).await?;
                self.kept.truncate(at);
                match self.is_flexible {
                    true => self.kept.put_u8(1),
                    false => self.kept.put_u32(0),
                }
                self.tags().await?;
            }
            self.tags().await?;
        }
        self.tags().await?;
        self.skip(self.left).await
    }

    async fn string(&mut self) -> Result<(), Close> {
        let length = self.length(2).await?;
        self.copy(length).await.map(drop)
    }

    async fn tags(&mut self) -> Result<(), Close> {
        if self.is_flexible {
            let at = self.kept.len();
            for _ in 0..self.varint().await? {
                self.varint().await?;
                let length = self.varint().await?;
                self.skip(length).await?;
            }
            self.kept.truncate(at);
            self.kept.put_u8(0);
        }
        Ok(())
    }

    /// A length or a count, which has `bytes` before the flexible versions. Null is 0.
    async fn length(&mut self, bytes: usize) -> Result<usize, Close> {
        if self.is_flexible {
            return Ok(self.varint().await?.saturating_sub(1));
        }
        let number = self.number(bytes).await?;
        let is_null = number >> (8 * bytes - 1) == 1;
        Ok(if is_null { 0 } else { number as usize })
    }

    async fn varint(&mut self) -> Result<usize, Close> {
        let mut value = 0;
        for shift in [0, 7, 14, 21, 28] {
            let byte = self.number(1).await?;
            value |= (byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value as usize);
            }
        }
        Err(Close)
    }

    async fn number(&mut self, bytes: usize) -> Result<u64, Close> {
        let copied = self.copy(bytes).await?;
        Ok(copied.iter().fold(0, |sum, it| sum << 8 | u64::from(*it)))
    }

    async fn copy(&mut self, bytes: usize) -> Result<&[u8], Close> {
        let at = self.kept.len();
        if at + bytes > OUTLINE_BYTES_MAX {
            return Err(Close);
        }
        let part = self.take(bytes).await?;
        self.kept.extend_from_slice(&part);
        Ok(&self.kept[at..])
    }

    async fn skip(&mut self, mut bytes: usize) -> Result<(), Close> {
        while bytes > 0 {
            bytes -= self.take(bytes.min(OUTLINE_BYTES_MAX)).await?.len();
        }
        Ok(())
    }

    async fn take(&mut self, bytes: usize) -> Result<bytes::Bytes, Close> {
        self.left = self.left.checked_sub(bytes).ok_or(Close)?;
        self.input.part(bytes, self.due).await.map_err(|_| Close)
    }
}
