//! Decodes an aws-chunked body: takes framed bytes, gives the payload, and checks signatures and trailers.

use bytes::{Buf, Bytes};
use mucura_types::ChecksumAlgorithm;
use sha2::{Digest, Sha256};

use crate::checksum::Checksum;
use crate::chunked::TRAILER_SIGNATURE;
use crate::error::{ErrorCode, S3Error};
use crate::sigv4::{ChunkSigner, PayloadMode};

/// The longest line in bytes: the head of a chunk, or a trailer.
const LINE_MAX: usize = 1_024;

/// Decodes one body.
///
/// Payload is given out as soon as it arrives, as slices of the input; only incomplete lines are buffered. So
/// the bytes of a chunk are given out *before* its signature is checked. The caller must publish nothing
/// until [`Decoder::finish`] has succeeded, and must discard everything after any error.
#[derive(Debug)]
pub struct Decoder {
    state: State,
    line: Vec<u8>,
    signer: Option<ChunkSigner>,
    has_trailers: bool,
    chunk_hash: Sha256,
    /// How many bytes of the declared length are not yet announced by the head of a chunk.
    unannounced: u64,
    trailer: Option<ChecksumAlgorithm>,
    trailer_value: Option<Checksum>,
    /// The trailers in the form that their signature covers.
    trailer_text: String,
}

#[derive(Debug)]
enum State {
    ChunkHead,
    Data {
        left: u64,
        signature: [u8; 32],
    },
    /// The line end after the bytes of a chunk.
    DataEnd,
    /// `blank` is set after an empty line: some clients put one before the signature of the trailers.
    Trailers {
        blank: bool,
    },
    /// The empty line that ends the body.
    End,
    Done,
}

impl Decoder {
    /// Decodes a body that is framed as `mode` says and has `decoded_len` bytes of payload.
    ///
    /// `signer` comes from the verified claim. It is `None` for an anonymous request, which cannot use a mode
    /// with signatures (`AccessDenied`). `trailer` is the algorithm that `x-amz-trailer` announces.
    pub fn new(
        mode: PayloadMode,
        signer: Option<ChunkSigner>,
        decoded_len: u64,
        trailer: Option<ChecksumAlgorithm>,
    ) -> Result<Self, S3Error> {
        let has_trailers =
            matches!(mode, PayloadMode::StreamingSignedTrailer | PayloadMode::StreamingUnsignedTrailer);
        if !mode.is_chunked() || (trailer.is_some() && !has_trailers) {
            return Err(S3Error::with_message(
                ErrorCode::InvalidRequest,
                "x-amz-content-sha256 does not allow the trailers that x-amz-trailer announces.",
            ));
        }
        if mode.needs_signature() && signer.is_none() {
            return Err(ErrorCode::AccessDenied.into());
        }
        Ok(Self {
            state: State::ChunkHead,
            line: Vec::new(),
            signer: signer.filter(|_| mode.needs_signature()),
            has_trailers,
            chunk_hash: Sha256::new(),
            unannounced: decoded_len,
            trailer,
            trailer_value: None,
            trailer_text: String::new(),
        })
    }

    /// Takes bytes from the front of `input` and gives the next piece of payload.
    ///
    /// `None` means that `input` is used up: call again with more input, or call [`Decoder::finish`] at the
    /// end of the body. The bytes of signed chunks are hashed in this call, which takes time for large
    /// inputs.
    ///
    /// Fails with `SignatureDoesNotMatch`, with `IncompleteBody` if the chunks do not add up to the declared
    /// length, with `MalformedTrailerError`, or with `InvalidRequest` for other faults of the framing.
    pub fn decode(&mut self, input: &mut Bytes) -> Result<Option<Bytes>, S3Error> {
        while !input.is_empty() {
            match self.state {
                State::Data { left, signature } => {
                    let take = usize::try_from(left).unwrap_or(usize::MAX).min(input.len());
                    let piece = input.split_to(take);
                    self.take_data(&piece, left, signature)?;
                    return Ok(Some(piece));
                }
                State::Done => return Err(malformed("there is data after its end")),
                _ => {
                    if let Some(line) = self.take_line(input)? {
                        self.take_whole_line(&line)?;
                    }
                }
            }
        }
        Ok(None)
    }

    /// Ends the body. Succeeds if all of the payload and trailers have come and every signature matched;
    /// `IncompleteBody` if the body ended early. The empty line at the end may be missing, as in S3: many
    /// clients that write the framing themselves leave it out.
    ///
    /// Gives the checksum of the trailer, which the caller compares with the one it computed.
    pub fn finish(self) -> Result<Option<Checksum>, S3Error> {
        let between_lines = matches!(self.line.as_slice(), b"" | b"\r");
        let is_whole = match self.state {
            State::Done => true,
            State::End => between_lines,
            State::Trailers { .. } => {
                between_lines && self.signer.is_none() && self.check_all_trailers_came().is_ok()
            }
            State::ChunkHead | State::Data { .. } | State::DataEnd => false,
        };
        if is_whole { Ok(self.trailer_value) } else { Err(ErrorCode::IncompleteBody.into()) }
    }

    fn take_data(&mut self, piece: &Bytes, left: u64, signature: [u8; 32]) -> Result<(), S3Error> {
        if self.signer.is_some() {
            self.chunk_hash.update(piece);
        }
        let left = left.saturating_sub(piece.len() as u64);
        if left > 0 {
            self.state = State::Data { left, signature };
            return Ok(());
        }
        self.check_chunk(&signature)?;
        self.state = State::DataEnd;
        Ok(())
    }

    /// Takes input up to the end of the line. Gives the line without its end, or `None` while it is
    /// incomplete.
    fn take_line(&mut self, input: &mut Bytes) -> Result<Option<String>, S3Error> {
        let room = LINE_MAX - self.line.len();
        let Some(end) = input.iter().take(room + 1).position(|byte| *byte == b'\n') else {
            if input.len() > room {
                return Err(malformed("a line is too long"));
            }
            self.line.extend_from_slice(input);
            input.clear();
            return Ok(None);
        };
        self.line.extend_from_slice(&input[..end]);
        input.advance(end + 1);
        let mut line = std::mem::take(&mut self.line);
        let in_trailers = matches!(self.state, State::Trailers { .. } | State::End);
        if line.last() == Some(&b'\r') {
            line.pop();
        } else if !in_trailers {
            return Err(malformed("a line does not end in CRLF"));
        }
        String::from_utf8(line).map(Some).map_err(|_| malformed("a line is not text"))
    }

    fn take_whole_line(&mut self, line: &str) -> Result<(), S3Error> {
        match self.state {
            State::ChunkHead => self.take_chunk_head(line),
            State::DataEnd if line.is_empty() => {
                self.state = State::ChunkHead;
                Ok(())
            }
            State::DataEnd => Err(malformed("a chunk is longer than its declared size")),
            State::Trailers { blank } if line.is_empty() => self.take_blank(blank),
            State::Trailers { .. } => self.take_trailer(line),
            State::End if line.is_empty() => {
                self.state = State::Done;
                Ok(())
            }
            State::End if self.has_trailers => Err(ErrorCode::MalformedTrailer.into()),
            State::End | State::Data { .. } | State::Done => Err(malformed("there is data after its end")),
        }
    }

    fn take_chunk_head(&mut self, line: &str) -> Result<(), S3Error> {
        let (size, signature) = match (line.split_once(';'), &self.signer) {
            (Some((size, extension)), Some(signer)) => {
                let signature = extension
                    .strip_prefix("chunk-signature=")
                    .ok_or_else(|| malformed("a chunk has no signature"))?;
                (size, signer.parse_signature(signature)?)
            }
            (None, None) => (line, [0; 32]),
            (None, Some(_)) => return Err(malformed("a chunk has no signature")),
            (Some(_), None) => return Err(malformed("a chunk has an extension")),
        };
        let size = parse_size(size).ok_or_else(|| malformed("a chunk has no valid size"))?;
        if size > self.unannounced || (size == 0 && self.unannounced > 0) {
            return Err(S3Error::with_message(
                ErrorCode::IncompleteBody,
                "The chunks do not add up to the x-amz-decoded-content-length.",
            ));
        }
        self.unannounced -= size;
        self.state = State::Data { left: size, signature };
        if size == 0 {
            self.check_chunk(&signature)?;
            self.state = if self.has_trailers { State::Trailers { blank: false } } else { State::End };
        }
        Ok(())
    }

    fn check_chunk(&mut self, signature: &[u8; 32]) -> Result<(), S3Error> {
        let Some(signer) = &mut self.signer else { return Ok(()) };
        signer.check_chunk(&self.chunk_hash.finalize_reset().into(), signature)
    }

    fn take_blank(&mut self, blank: bool) -> Result<(), S3Error> {
        if self.signer.is_some() {
            // The signature of the trailers is still to come. Some clients send one empty line before it, but
            // a second one is an error.
            if blank {
                return Err(ErrorCode::MalformedTrailer.into());
            }
            self.state = State::Trailers { blank: true };
            return Ok(());
        }
        self.check_all_trailers_came()?;
        self.state = State::Done;
        Ok(())
    }

    fn take_trailer(&mut self, line: &str) -> Result<(), S3Error> {
        let (name, value) = line.split_once(':').ok_or(ErrorCode::MalformedTrailer)?;
        let (name, value) = (name.trim().to_ascii_lowercase(), value.trim());
        if name == TRAILER_SIGNATURE {
            let Some(signer) = &self.signer else { return Err(ErrorCode::MalformedTrailer.into()) };
            let signature = signer.parse_signature(value)?;
            signer.check_trailers(&Sha256::digest(&self.trailer_text).into(), &signature)?;
            self.check_all_trailers_came()?;
            self.state = State::End;
            return Ok(());
        }
        let announced = ChecksumAlgorithm::from_header(&name).filter(|found| self.trailer == Some(*found));
        let algorithm =
            announced.filter(|_| self.trailer_value.is_none()).ok_or(ErrorCode::MalformedTrailer)?;
        let checksum = Checksum::from_base64(algorithm, value).ok_or_else(|| {
            S3Error::with_message(
                ErrorCode::InvalidRequest,
                format!("Value for {name} trailing header is invalid."),
            )
        })?;
        self.trailer_value = Some(checksum);
        self.trailer_text = format!("{name}:{value}\n");
        Ok(())
    }

    fn check_all_trailers_came(&self) -> Result<(), S3Error> {
        if self.trailer.is_some() == self.trailer_value.is_some() {
            Ok(())
        } else {
            Err(ErrorCode::MalformedTrailer.into())
        }
    }
}

fn parse_size(text: &str) -> Option<u64> {
    let digits = (1..=16).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if digits { u64::from_str_radix(text, 16).ok() } else { None }
}

fn malformed(detail: &str) -> S3Error {
    S3Error::with_message(ErrorCode::InvalidRequest, format!("The chunked body is malformed: {detail}."))
}
