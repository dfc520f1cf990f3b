//! What Kerberos builds of DER: numbered members, times and flags. What is malformed is `None`.

use security::der::{BITS, Der, INTEGER, OCTETS, SEQUENCE, TAGGED, TIME};
pub(super) use security::der::{element, time};

const TEXT: u8 = 0x1b;
const APPLICATION: u8 = 0x60;

/// No list of Kerberos is nearly so long.
const ITEMS_MAX: usize = 64;

/// The content of the one element that `bytes` are.
pub(super) fn content(tag: u8, bytes: &[u8]) -> Option<&[u8]> {
    let mut all = Der(bytes);
    all.take(tag).filter(|_| all.is_empty())
}

/// The elements of a `SEQUENCE OF`.
pub(super) fn items(bytes: &[u8]) -> Option<Vec<&[u8]>> {
    let (mut rest, mut items) = (Der(content(SEQUENCE, bytes)?), Vec::new());
    while !rest.is_empty() && items.len() < ITEMS_MAX {
        items.push(rest.any()?.whole);
    }
    rest.is_empty().then_some(items)
}

pub(super) fn text_of(bytes: &[u8]) -> Option<String> {
    str::from_utf8(content(TEXT, bytes)?).ok().map(str::to_owned)
}

/// A `SEQUENCE` whose members are numbered, as all of Kerberos are.
pub(super) struct Fields<'a>([Option<&'a [u8]>; 16]);

impl<'a> Fields<'a> {
    pub(super) fn of(bytes: &'a [u8]) -> Option<Fields<'a>> {
        let (mut rest, mut fields, mut next) = (Der(content(SEQUENCE, bytes)?), [None; 16], 0);
        while !rest.is_empty() {
            let field = rest.any()?;
            let number = usize::from(field.tag.checked_sub(TAGGED)?);
            if number < next {
                return None;
            }
            *fields.get_mut(number)? = Some(field.content);
            next = number + 1;
        }
        Some(Fields(fields))
    }

    pub(super) fn of_message(application: u8, bytes: &'a [u8]) -> Option<Fields<'a>> {
        Fields::of(content(APPLICATION | application, bytes)?)
    }

    pub(super) fn raw(&self, number: usize) -> Option<&'a [u8]> {
        *self.0.get(number)?
    }

    /// `Some(None)` where it is absent, `None` where it is there and malformed.
    pub(super) fn optional<T>(
        &self,
        number: usize,
        read: impl Fn(&Self, usize) -> Option<T>,
    ) -> Option<Option<T>> {
        self.raw(number)
            .map_or(Some(None), |_| read(self, number).map(Some))
    }

    pub(super) fn fields(&self, number: usize) -> Option<Fields<'a>> {
        Fields::of(self.raw(number)?)
    }

    pub(super) fn integer(&self, number: usize) -> Option<i64> {
        let digits = content(INTEGER, self.raw(number)?).filter(|it| it.len() <= 8)?;
        let sign = -i64::from(digits.first()? >> 7);
        Some(digits.iter().fold(sign, |sum, it| (sum << 8) | i64::from(*it)))
    }

    pub(super) fn octets(&self, number: usize) -> Option<&'a [u8]> {
        content(OCTETS, self.raw(number)?)
    }

    pub(super) fn text(&self, number: usize) -> Option<String> {
        text_of(self.raw(number)?)
    }

    /// The first 32 flags, number 0 in the highest bit.
    pub(super) fn flags(&self, number: usize) -> Option<u32> {
        let bits = content(BITS, self.raw(number)?)?.get(1..)?;
        Some(u32::from_be_bytes(std::array::from_fn(|at| {
            bits.get(at).copied().unwrap_or(0)
        })))
    }

    /// In seconds since 1970.
    pub(super) fn time(&self, number: usize) -> Option<i64> {
        let time = self.raw(number)?;
        content(TIME, time).and(Der(time).time())
    }
}

pub(super) fn integer(value: i64) -> Vec<u8> {
    let bytes = value.to_be_bytes();
    let is_padding = |pair: &&[u8]| matches!(pair, [0, 0..0x80] | [0xff, 0x80..=0xff]);
    element(INTEGER, &bytes[bytes.windows(2).take_while(is_padding).count()..])
}

pub(super) fn octets(bytes: &[u8]) -> Vec<u8> {
    element(OCTETS, bytes)
}

pub(super) fn text(text: &str) -> Vec<u8> {
    element(TEXT, text.as_bytes())
}

pub(super) fn flags(flags: u32) -> Vec<u8> {
    element(BITS, &u64::from(flags).to_be_bytes()[3..])
}

pub(super) fn list(items: impl Iterator<Item = Vec<u8>>) -> Vec<u8> {
    element(SEQUENCE, &items.flatten().collect::<Vec<u8>>())
}

/// A member without bytes is left out.
pub(super) fn fields(members: &[(u8, Vec<u8>)]) -> Vec<u8> {
    let present = members.iter().filter(|(_, bytes)| !bytes.is_empty());
    list(present.map(|(number, bytes)| element(TAGGED | number, bytes)))
}

pub(super) fn message(application: u8, members: &[(u8, Vec<u8>)]) -> Vec<u8> {
    element(APPLICATION | application, &fields(members))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_times_are_read_as_they_were_written() {
        for (seconds, written) in [
            (0, "19700101000000Z"),
            (951_868_799, "20000229235959Z"),
            (4_133_980_799, "21001231235959Z"),
        ] {
            assert_eq!(&time(seconds)[2..], written.as_bytes());
            assert_eq!(
                Fields::of(&fields(&[(3, time(seconds))])).unwrap().time(3),
                Some(seconds)
            );
        }
        for (value, length) in [
            (0, 1),
            (127, 1),
            (128, 2),
            (-128, 1),
            (-129, 2),
            (0xffff_ffff, 5),
            (i64::MIN, 8),
        ] {
            assert_eq!(integer(value).len(), 2 + length);
            assert_eq!(
                Fields::of(&fields(&[(0, integer(value))])).unwrap().integer(0),
                Some(value)
            );
        }
    }

    #[test]
    fn a_member_that_comes_twice_or_claims_more_than_there_is_is_malformed() {
        assert!(Fields::of(&fields(&[(1, integer(1)), (1, integer(2))])).is_none());
        assert!(Fields::of(&[0x30, 0x84, 0xff, 0xff, 0xff, 0xff]).is_none());
        assert!(Fields::of(&[0x30, 0x80, 0, 0]).is_none());
    }
}
