"""The source packages of the libraries, built and used outside the checkout."""

import os
import sys

from support import HOST, artefact, node, run, version

LIBRARIES = ["client", "schemas", "streams", "test-cluster"]
BUILD_TIMEOUT = 1800
BUILD_ENV = {**os.environ, "CARGO_PROFILE_DEV_DEBUG": "0", "CARGO_INCREMENTAL": "0"}
BUILD_ENV.pop("CARGO_TARGET_DIR", None)

APPLICATION = """
use gracchus_client::{Client, Consumer, ConsumerConfig, OffsetReset, Producer, ProducerConfig};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let cluster = gracchus_test_cluster::TestCluster::start()?;
    let client = Client::of(&cluster.bootstrap_servers())?;
    let producer = Producer::new(client.clone(), ProducerConfig::default());
    producer.send_typed("greetings", "key", "hello").await?.await?;
    let config = ConsumerConfig::default().group_id("g").auto_offset_reset(OffsetReset::Earliest);
    let mut consumer = Consumer::new(client, config)?;
    consumer.subscribe(&["greetings".into()])?;
    println!("{}", consumer.recv().await?.value_as::<String>()?);
    Ok(())
}
"""

SCRIPT = """
import sys
from gracchus import Consumer, Producer

producer = Producer({"bootstrap.servers": sys.argv[1]})
producer.produce("greetings", b"hello")
assert producer.flush(60) == 0
consumer = Consumer({"bootstrap.servers": sys.argv[1], "group.id": "g", "auto.offset.reset": "earliest"})
consumer.subscribe(["greetings"])
print(consumer.poll(60).value().decode())
consumer.close()
"""


def test_an_application_is_built_from_the_crates(tmp_path):
    run("tar", "-xf", artefact("*-crates.tar.gz"), cwd=tmp_path)
    manifest = ['[package]\nname = "application"\nedition = "2024"\n[dependencies]']
    manifest += [f'gracchus-{name} = "{version()}"' for name in LIBRARIES]
    manifest += ['tokio = { version = "1", features = ["macros", "rt"] }', "[patch.crates-io]"]
    for crate in tmp_path.glob("*.crate"):
        run("tar", "-xf", crate, cwd=tmp_path)
        assert "Apache License" in (tmp_path / crate.stem / "LICENSE").read_text()
        manifest.append(f'{crate.stem.removesuffix("-" + version())} = {{ path = "../{crate.stem}" }}')
    application = tmp_path / "application"
    (application / "src").mkdir(parents=True)
    (application / "Cargo.toml").write_text("\n".join(manifest))
    (application / "src/main.rs").write_text(APPLICATION)
    assert run("cargo", "run", cwd=application, env=BUILD_ENV, timeout=BUILD_TIMEOUT) == "hello\n"


def test_the_python_client_is_built_from_its_source_package(tmp_path):
    package = artefact(f"gracchus-{version()}.tar.gz")
    run("twine", "check", "--strict", package)
    assert f"gracchus-{version()}/LICENSE" in run("tar", "-tf", package).split()
    run(sys.executable, "-m", "venv", tmp_path / "venv")
    unoptimized = "--config-settings=build-args=--profile=dev"
    run(tmp_path / "venv/bin/pip", "install", unoptimized, package, env=BUILD_ENV, timeout=BUILD_TIMEOUT)
    run("tar", "-xf", artefact(f"*-{HOST}-unknown-linux-musl.tar.gz"), "--strip-components=1", cwd=tmp_path)
    with node(HOST, tmp_path / "gracchus") as bootstrap:
        assert run(tmp_path / "venv/bin/python", "-c", SCRIPT, bootstrap, cwd=tmp_path) == "hello\n"
