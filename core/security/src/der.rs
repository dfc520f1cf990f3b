//! As much of DER as certificates, stores and Kerberos need. Reading only cuts slices: no recursion, and nothing is allocated for
//! a length.

/// True or false.
pub const BOOLEAN: u8 = 0x01;
/// A whole number.
pub const INTEGER: u8 = 0x02;
/// A string of bits.
pub const BITS: u8 = 0x03;
/// A string of bytes.
pub const OCTETS: u8 = 0x04;
/// An object identifier.
pub const OID: u8 = 0x06;
/// A time with two digits for its year.
const SHORT_TIME: u8 = 0x17;
/// One with four.
pub const TIME: u8 = 0x18;
/// Elements in an order.
pub const SEQUENCE: u8 = 0x30;
/// Elements in none.
pub const SET: u8 = 0x31;
/// `[0]` around other elements; the next numbers follow.
pub const TAGGED: u8 = 0xa0;

/// Elements, one after the other.
#[derive(Clone, Copy)]
pub struct Der<'a>(pub &'a [u8]);

/// One of them.
#[derive(Clone, Copy)]
pub struct Element<'a> {
    /// What it is.
    pub tag: u8,
    /// Without tag and length.
    pub content: &'a [u8],
    /// With tag and length.
    pub whole: &'a [u8],
}

impl<'a> Der<'a> {
    /// Whether none is left.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The next element, whatever it is.
    pub fn any(&mut self) -> Option<Element<'a>> {
        let (&[tag, first], rest) = self.0.split_first_chunk()?;
        let (length, rest) = match first {
            _ if tag & 0x1f == 0x1f => return None,
            0..=0x7f => (usize::from(first), rest),
            0x81..=0x84 => {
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
    pub fn element(&mut self, tag: u8) -> Option<Element<'a>> {
        (self.0.first() == Some(&tag)).then(|| self.any())?
    }

    /// The content of such an element.
    pub fn take(&mut self, tag: u8) -> Option<&'a [u8]> {
        self.element(tag).map(|element| element.content)
    }

    /// The elements within such an element.
    pub fn enter(&mut self, tag: u8) -> Option<Der<'a>> {
        self.take(tag).map(Der)
    }

    /// A whole number that is not negative.
    pub fn number(&mut self) -> Option<u64> {
        let digits = self.take(INTEGER)?;
        (digits.len() <= 8 && *digits.first()? < 0x80)
            .then(|| digits.iter().fold(0, |sum, digit| (sum << 8) | u64::from(*digit)))
    }

    /// A string of bits that are whole bytes.
    pub fn bits(&mut self) -> Option<&'a [u8]> {
        self.take(BITS)?.strip_prefix(&[0])
    }

    /// An object identifier, as numbers with dots.
    pub fn oid(&mut self) -> Option<String> {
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

    /// A UTCTime or a GeneralizedTime, in seconds since 1970.
    pub fn time(&mut self) -> Option<i64> {
        let time = self.any()?;
        let digits = time.content.strip_suffix(b"Z")?;
        if !matches!(digits.len(), 12 | 14) || !digits.iter().all(u8::is_ascii_digit) {
            return None;
        }
        let (pairs, _) = digits.as_chunks::<2>();
        let number = |[a, b]: &[u8; 2]| i64::from((a - b'0') * 10 + (b - b'0'));
        let numbers: Vec<i64> = pairs.iter().map(number).collect();
        let (year, rest) = match (time.tag, numbers.as_slice()) {
            (SHORT_TIME, [year, rest @ ..]) => (year + if *year < 50 { 2000 } else { 1900 }, rest),
            (TIME, [century, year, rest @ ..]) => (century * 100 + year, rest),
            _ => return None,
        };
        let &[month @ 1..=12, day @ 1..=31, hour, minute, second] = rest else {
            return None;
        };
        let days = days_before(year, month) + day - 1;
        (hour < 24 && minute < 60 && second <= 60).then(|| ((days * 24 + hour) * 60 + minute) * 60 + second)
    }
}

/// Writes an element.
pub fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = content.len().to_be_bytes();
    let digits = &length[length.iter().take_while(|it| **it == 0).count()..];
    match content.len() {
        short @ 0..0x80 => [&[tag, short as u8], content].concat(),
        _ => [&[tag, 0x80 | digits.len() as u8], digits, content].concat(),
    }
}

/// Writes a GeneralizedTime of seconds since 1970.
pub fn time(seconds: i64) -> Vec<u8> {
    let (days, second) = (seconds.div_euclid(86_400), seconds.rem_euclid(86_400));
    let year = (1970..9999)
        .find(|year| days_before(year + 1, 1) > days)
        .unwrap_or(9999);
    let month = (1..12)
        .find(|month| days_before(year, month + 1) > days)
        .unwrap_or(12);
    let day = days - days_before(year, month) + 1;
    let (hour, minute, second) = (second / 3600, second / 60 % 60, second % 60);
    element(
        TIME,
        format!("{year:04}{month:02}{day:02}{hour:02}{minute:02}{second:02}Z").as_bytes(),
    )
}

/// From 1970 to the first of a month. Years are taken to begin in March, which puts the leap day at their end.
fn days_before(year: i64, month: i64) -> i64 {
    let (year, month) = if month > 2 {
        (year, month - 3)
    } else {
        (year - 1, month + 9)
    };
    year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 - 719_468
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_element_is_read_as_it_was_written_and_not_when_it_is_cut() {
        for length in [0, 127, 128, 255, 256, 65_536] {
            let content = vec![7; length];
            let written = element(OCTETS, &content);
            assert_eq!(Der(&written).take(OCTETS), Some(&content[..]));
            assert_eq!(Der(&written[..written.len() - 1]).take(OCTETS), None);
        }
    }
}
