"""librdkafka 2.16.0 from the sources in its crate, built once for the three suites that need it."""
import suite

BUILD = r"""
need() { dpkg -s "$@" >/dev/null 2>&1 || { apt-get update -q; apt-get install -y -q "$@"; }; }
need build-essential pkg-config libssl-dev libsasl2-dev zlib1g-dev libzstd-dev liblz4-dev libcurl4-openssl-dev rapidjson-dev bc
rm -rf crate src
cargo init -q --vcs none --name fetch crate
(cd crate && cargo add -q rdkafka-sys@=4.11.1 && cargo vendor -q vendor >/dev/null)
cp -r crate/vendor/rdkafka-sys/librdkafka src
cd src
find . -name '*.sh' -o -name '*.py' -o -name configure | xargs chmod +x
chmod +x mklove/modules/* || true
# Debian 12's RapidJSON has an invalid template that is never instantiated, which GCC rejects since version 15.
CXXFLAGS=-Wno-template-body ./configure --prefix="$PWD/../prefix" --disable-optimization --disable-debug-symbols
make -j"$(nproc)" libs
make -C src install
"""


def library():
    """The folder with the built sources in `src` and the shared library in `prefix/lib`."""
    return suite.install("librdkafka", BUILD, "library-2.16.0")


def test_runner():
    """The same folder, with `src/tests/test-runner`."""
    library()
    return suite.install("librdkafka", 'make -C src/tests -j"$(nproc)" build', "tests-2.16.0")
