//! TLS records after the handshake, both forged and sealed with the real keys. `transport::tls::fuzzing` describes the input.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    drop(transport::tls::fuzzing::records(data));
});
