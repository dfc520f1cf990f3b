//! As much of DER as certificates and stores need. It only cuts slices: no recursion, and nothing is allocated for a length.

pub(super) const BOOLEAN: u8 = 0x01;
pub(super) const INTEGER: u8 = 0x02;
pub(super) const BITS: u8 = 0x03;
pub(super) const OCTETS: u8 = 0x04;
pub(super) const OID: u8 = 0x06;
pub(super) const SEQUENCE: u8 = 0x30;
pub(super) const SET: u8 = 0x31;
/// `[0]` around other elements; the next numbers follow.
pub(super) const TAGGED: u8 = 0xa0;

/// Elements, one after the other.
#[derive(Clone, Copy)]
pub(super) struct Der<'a>(pub(super) &'a [u8]);

/// One of them.
#[derive(Clone, Copy)]
pub(super) struct Element<'a> {
    pub(super) tag: u8,
    pub(super) content: &'a [u8],
    /// With tag and length.
    pub(super) whole: &'a [u8],
}

impl<'a> Der<'a> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The next element, whatever it is.
    pub(super) fn any(&mut self) -> Option<Element<'a>> {
        let (&[tag, first], rest) = self.0.split_first_chunk()?;
        let (length, rest) = match first {
            _ if tag & 0x1f == 0x1f => return None,
            0..=0x7f => (usize::from(first), rest),
            0x81..=0x83 => {
                let (digits, rest) = rest.split_at_checked(usize::from(first & 0x7f))?;
                (
                    digits
                        .iter()
                        .fold(0, |sum, digit| (sum << 8) | usize::from(*digit)),
                    rest,
                )
            }
            _ => return None,
        };
        let (content, rest) = rest.split_at_checked(length)?;
        let whole = self.0.get(..self.0.len() - rest.len())?;
        self.0 = rest;
        Some(Element { tag, content, whole })
    }

    /// The next element if it has this tag; else nothing is taken.
    pub(super) fn element(&mut self, tag: u8) -> Option<Element<'a>> {
        (self.0.first() == Some(&tag)).then(|| self.any())?
    }

    /// The content of such an element.
    pub(super) fn take(&mut self, tag: u8) -> Option<&'a [u8]> {
        self.element(tag).map(|element| element.content)
    }

    /// The elements within such an element.
    pub(super) fn enter(&mut self, tag: u8) -> Option<Der<'a>> {
        self.take(tag).map(Der)
    }

    /// A whole number that is not negative.
    pub(super) fn number(&mut self) -> Option<u64> {
        let digits = self.take(INTEGER)?;
        (digits.len() <= 8 && *digits.first()? < 0x80)
            .then(|| digits.iter().fold(0, |sum, digit| (sum << 8) | u64::from(*digit)))
    }

    /// A string of bits that are whole bytes.
    pub(super) fn bits(&mut self) -> Option<&'a [u8]> {
        self.take(BITS)?.strip_prefix(&[0])
    }

    /// An object identifier, as numbers with dots.
    pub(super) fn oid(&mut self) -> Option<String> {
        let bytes = self
            .take(OID)
            .filter(|it| it.len() <= 64 && it.last().is_some_and(|last| *last < 0x80))?;
        let (mut text, mut arc) = (String::new(), 0u128);
        for byte in bytes {
            // A second way to write the same number.
            if arc == 0 && *byte == 0x80 {
                return None;
            }
            arc = arc.checked_mul(128)? | u128::from(byte & 0x7f);
            if *byte < 0x80 {
                let first = (arc / 40).min(2);
                text += &match text.is_empty() {
                    true => format!("{first}.{}", arc - first * 40),
                    false => format!(".{arc}"),
                };
                arc = 0;
            }
        }
        Some(text)
    }
}

/// An element of less than 256 bytes.
pub(super) fn short(tag: u8, content: &[u8]) -> Option<Vec<u8>> {
    let length = u8::try_from(content.len()).ok()?;
    let head: &[u8] = if length < 0x80 {
        &[tag, length]
    } else {
        &[tag, 0x81, length]
    };
    Some([head, content].concat())
}
