"""The tarballs, and the files that describe them."""

import json
from pathlib import Path

import pytest
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
from support import ARCHS, ARTEFACTS, ROOT, artefact, assert_serves, node, run

BYTES_MAX = 40_000_000


@pytest.mark.parametrize("arch", ARCHS)
def test_the_binary_of_a_tarball_serves(arch, tmp_path, report):
    run("tar", "-xf", artefact(f"*-{arch}-unknown-linux-musl.tar.gz"), "--strip-components=1", cwd=tmp_path)
    for name in ("LICENSE", "THIRD-PARTY-NOTICES", "man/gracchus.1", "completion.bash", "gracchus.service"):
        assert (tmp_path / name).stat().st_size > 0
    content = (tmp_path / "gracchus").read_bytes()
    report(f"binary for {arch}", [len(content) / 1e6], "MB")
    for path in (ROOT, Path.home() / ".cargo", Path.home() / ".cache"):
        assert content.count(bytes(path)) == 0, f"the binary names {path}"

    with node(arch, tmp_path / "gracchus") as bootstrap:
        assert_serves(bootstrap)
    assert len(content) < BYTES_MAX


def test_every_file_has_its_checksum():
    checked = run("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=ARTEFACTS).splitlines()
    assert {line.removesuffix(": OK") for line in checked} | {"SHA256SUMS"} == {it.name for it in ARTEFACTS.iterdir()}


def test_the_sbom_and_the_notices_list_what_ships():
    text = artefact("*-sbom.cdx.json").read_text()
    assert JsonStrictValidator(SchemaVersion.V1_5).validate_str(text) is None
    components, notices = json.loads(text)["components"], artefact("*-notices.txt").read_text()
    names = {component["name"] for component in components}
    assert {"tokio", "rustls", "zstd-sys", "react", "zig-musl"} <= names
    assert not {"proptest", "windows-sys", "syn", "vite", "gracchus-cli"} & names
    for component in components:
        [licence] = component["licenses"]
        assert licence["expression"] and f"{component['name']} {component['version']}: " in notices
    assert "Rich Felker" in notices and "Meta Platforms" in notices
