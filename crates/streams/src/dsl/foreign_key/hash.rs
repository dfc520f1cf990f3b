//! MurmurHash3 with 128 bits, by which Java knows a value again.

/// Two numbers of 64 bits, each with its highest byte first.
pub(super) type Hash = [u8; 16];

/// Java's.
const SEED: u64 = 104_729;
const FACTORS: [u64; 2] = [0x87c3_7b91_1142_53d5, 0x4cf5_ad43_2745_937f];

pub(super) fn of(bytes: &[u8]) -> Hash {
    let [high, low] = murmur3(bytes, SEED);
    (u128::from(high) << 64 | u128::from(low)).to_be_bytes()
}

fn murmur3(bytes: &[u8], seed: u64) -> [u64; 2] {
    let scrambled = |block: [u8; 16]| {
        let (block, [one, other]) = (u128::from_le_bytes(block), FACTORS);
        [
            (block as u64)
                .wrapping_mul(one)
                .rotate_left(31)
                .wrapping_mul(other),
            ((block >> 64) as u64)
                .wrapping_mul(other)
                .rotate_left(33)
                .wrapping_mul(one),
        ]
    };
    let crossed = |[first, second]: [u64; 2]| {
        let first = first.wrapping_add(second);
        [first, second.wrapping_add(first)]
    };
    let (blocks, tail) = bytes.as_chunks::<16>();
    let [mut first, mut second] = [seed; 2];
    for block in blocks {
        let [one, other] = scrambled(*block);
        first = (first ^ one).rotate_left(27).wrapping_add(second);
        first = first.wrapping_mul(5).wrapping_add(0x52dc_e729);
        second = (second ^ other).rotate_left(31).wrapping_add(first);
        second = second.wrapping_mul(5).wrapping_add(0x3849_5ab5);
    }
    // Zeros are scrambled to zeros, so they may fill the last block.
    let mut last = [0; 16];
    last[..tail.len()].copy_from_slice(tail);
    let ([one, other], length) = (scrambled(last), bytes.len() as u64);
    crossed(crossed([first ^ one ^ length, second ^ other ^ length]).map(avalanche))
}

fn avalanche(number: u64) -> u64 {
    let number = (number ^ number >> 33).wrapping_mul(0xff51_afd7_ed55_8ccd);
    let number = (number ^ number >> 33).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    number ^ number >> 33
}

#[cfg(test)]
mod tests {
    #[test]
    fn hashes_are_those_of_java() {
        let hash = |text: &str| super::murmur3(text.as_bytes(), 123).map(u64::cast_signed);
        assert_eq!(hash("21"), [5857341059704281894, -5288187638297930763]);
        assert_eq!(
            hash("a-little-bit-longer-string"),
            [1838346159335108511, 8794688210320490705]
        );
    }
}
