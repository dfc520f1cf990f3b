//! Requests and answers of flexible versions as bytes, field by field: no code of the broker writes or reads them.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Instant;

use anyhow::{Context as _, Result, bail};

/// Names the requests' client. Its length is part of what is counted.
const CLIENT: &str = "counts";

/// A request under way to its frame.
pub struct Frame(pub Vec<u8>);

impl Frame {
    /// The header of a flexible version.
    pub fn new(key: i16, version: i16) -> Frame {
        let mut frame = Frame(vec![0; 4]);
        frame.i16(key);
        frame.i16(version);
        frame.i32(7);
        frame.i16(CLIENT.len() as i16);
        frame.0.extend_from_slice(CLIENT.as_bytes());
        frame.end();
        frame
    }

    pub fn i8(&mut self, value: i8) {
        self.0.extend_from_slice(&value.to_be_bytes());
    }

    pub fn i16(&mut self, value: i16) {
        self.0.extend_from_slice(&value.to_be_bytes());
    }

    pub fn i32(&mut self, value: i32) {
        self.0.extend_from_slice(&value.to_be_bytes());
    }

    pub fn i64(&mut self, value: i64) {
        self.0.extend_from_slice(&value.to_be_bytes());
    }

    pub fn varint(&mut self, mut value: usize) {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
    }

    /// The length of a compact array.
    pub fn array(&mut self, count: usize) {
        self.varint(count + 1);
    }

    /// A compact string, or compact bytes.
    pub fn bytes(&mut self, value: &[u8]) {
        self.varint(value.len() + 1);
        self.0.extend_from_slice(value);
    }

    /// A compact string or array that is not there.
    pub fn null(&mut self) {
        self.varint(0);
    }

    /// No tagged fields.
    pub fn end(&mut self) {
        self.0.push(0);
    }

    pub fn finish(mut self) -> Vec<u8> {
        let length = (self.0.len() - 4) as u32;
        if let Some(field) = self.0.first_chunk_mut() {
            *field = length.to_be_bytes();
        }
        self.0
    }
}

/// An answer, read from its front.
pub struct Answer<'a>(&'a [u8]);

impl<'a> Answer<'a> {
    /// Behind the header of a flexible version.
    pub fn new(answer: &'a [u8]) -> Answer<'a> {
        Answer(answer.get(5..).unwrap_or_default())
    }

    pub fn number<const N: usize>(&mut self) -> Result<[u8; N]> {
        let Some((number, rest)) = self.0.split_first_chunk() else {
            bail!("an answer ends too soon");
        };
        self.0 = rest;
        Ok(*number)
    }

    pub fn i16(&mut self) -> Result<i16> {
        self.number().map(i16::from_be_bytes)
    }

    pub fn i32(&mut self) -> Result<i32> {
        self.number().map(i32::from_be_bytes)
    }

    /// The length of a compact string or array; `None` for one that is not there.
    pub fn length(&mut self) -> Result<Option<usize>> {
        let mut value = 0_usize;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.number()?;
            value |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                break;
            }
        }
        Ok(value.checked_sub(1))
    }

    /// Compact bytes; none where they are not there.
    pub fn bytes(&mut self) -> Result<&'a [u8]> {
        let length = self.length()?.unwrap_or(0);
        let Some((bytes, rest)) = self.0.split_at_checked(length) else {
            bail!("an answer ends too soon");
        };
        self.0 = rest;
        Ok(bytes)
    }

    /// A compact string, likewise.
    pub fn string(&mut self) -> Result<String> {
        Ok(String::from_utf8(self.bytes()?.to_vec())?)
    }

    /// Fails unless the next number is no error.
    pub fn no_error(&mut self) -> Result<()> {
        match self.i16()? {
            0 => Ok(()),
            code => bail!("the broker answers with error {code}"),
        }
    }
}

/// The next answer of a connection.
pub fn receive(connection: &mut TcpStream) -> Result<Vec<u8>> {
    let mut length = [0; 4];
    connection.read_exact(&mut length).context("no answer")?;
    let mut answer = vec![0; usize::try_from(u32::from_be_bytes(length))?];
    connection.read_exact(&mut answer)?;
    Ok(answer)
}

/// A connection, and when patience ends.
pub struct Line(pub TcpStream, pub Instant);

impl Line {
    pub fn to(address: &str, deadline: Instant) -> Result<Line> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        Ok(Line(stream, deadline))
    }

    pub fn send(&mut self, request: Frame) -> Result<()> {
        Ok(self.0.write_all(&request.finish())?)
    }

    pub fn receive(&mut self) -> Result<Vec<u8>> {
        let left = self.1.checked_duration_since(Instant::now());
        self.0.set_read_timeout(Some(left.context("not done in time")?))?;
        receive(&mut self.0)
    }

    pub fn call(&mut self, request: Frame) -> Result<Vec<u8>> {
        self.send(request)?;
        self.receive()
    }
}
