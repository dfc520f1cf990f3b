"""The deb and the rpm, in a clean Debian system that systemd boots without a network."""

import os
import re
import subprocess
from pathlib import Path

import pytest
from support import ARCHS, HOST, PLATFORMS, TIMEOUT, artefact, assert_serves, attempt, consume, node, produce, run, version, wait_until

AUDIT_LOG = "/var/log/gracchus/audit.jsonl"
CONFIG = "/etc/gracchus/server.properties"
BOOTSTRAP = "localhost:9092"


class System:
    def __init__(self, directory):
        self.root = directory / "root"
        self.root.mkdir()
        run("tar", "-xf", os.environ["GRACCHUS_CLEAN_ROOT"], "-C", self.root)
        (self.root / "etc/hosts").write_text("127.0.0.1 localhost clean\n")
        (self.root / "etc/hostname").write_text("clean\n")
        log = directory / "boot.log"
        command = "systemd-nspawn --boot --private-network --register=no --keep-unit --link-journal=no --console=pipe -M clean"
        with log.open("w") as output:
            options = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
            self.nspawn = subprocess.Popen([*command.split(), "-D", self.root], **options)
        self.log = log

    def wait_for_boot(self):
        def init():
            assert self.nspawn.poll() is None, self.log.read_text()
            return attempt("pgrep", "-x", "systemd", "-P", self.nspawn.pid).stdout.strip()

        self.enter = ["nsenter", "--target", wait_until(init), "--mount", "--pid", "--net", "--uts", "--ipc", "--root", "--wd"]
        wait_until(lambda: self.attempt("systemctl", "is-system-running").stdout.strip() in ("running", "degraded"))

    def run(self, *command, **options):
        return run(*self.enter, *command, env={"PATH": "/usr/sbin:/usr/bin"}, **options)

    def attempt(self, *command):
        return attempt(*self.enter, *command, env={"PATH": "/usr/sbin:/usr/bin"})

    def add(self, file):
        (self.root / "root" / file.name).write_bytes(file.read_bytes())
        return f"/root/{file.name}"

    def unit(self, name):
        return self.run("systemctl", "show", "--value", "--property", name, "gracchus").strip()


@pytest.fixture
def system(tmp_path):
    system = System(tmp_path)
    try:
        system.wait_for_boot()
        yield system
    finally:
        system.nspawn.terminate()
        system.nspawn.wait(TIMEOUT)


def deb(arch=HOST):
    return artefact(f"gracchus_*_{PLATFORMS[arch]}.deb")


def rpm(arch=HOST):
    return artefact(f"gracchus-*.{arch}.rpm")


def deb_commands(system, directory):
    """The earlier package has a lower version and another default configuration."""
    run("dpkg-deb", "--raw-extract", deb(), directory / "old")
    control = directory / "old/DEBIAN/control"
    control.write_text(control.read_text().replace(version(), "0.0.1"))
    (directory / "old" / CONFIG[1:]).write_text((directory / "old" / CONFIG[1:]).read_text() + "# earlier\n")
    run("dpkg-deb", "-Znone", "--build", directory / "old", directory / "old.deb")
    old, new = system.add(directory / "old.deb"), system.add(deb())
    return ["dpkg", "--install", old], ["dpkg", "--force-confdef", "--install", new], ["dpkg", "--purge", "gracchus"]


def rpm_commands(system, _directory):
    """Debian's rpm database knows no dependency. Reinstalling runs the scripts as an upgrade does."""
    package = system.add(rpm())
    return ["rpm", "--nodeps", "--install", package], ["rpm", "--nodeps", "--reinstall", package], ["rpm", "--erase", "gracchus"]


@pytest.mark.parametrize("commands", [deb_commands, rpm_commands], ids=["deb", "rpm"])
def test_a_package_is_installed_upgraded_and_removed_and_keeps_the_data(commands, system, tmp_path, report):
    install, upgrade, remove = commands(system, tmp_path)
    system.run(*install)
    assert (system.unit("ActiveState"), system.unit("UnitFileState")) == ("inactive", "disabled")
    assert system.attempt("runuser", "-u", "nobody", "cat", CONFIG).returncode != 0
    system.run("sh", "-c", f"echo num.partitions=3 >> {CONFIG}; echo audit.log.file={AUDIT_LOG} >> {CONFIG}")
    cluster_id = system.run("gracchus", "storage", "random-uuid").strip()
    system.run("runuser", "-u", "gracchus", "--", "gracchus", "storage", "format", "-t", cluster_id, "-c", CONFIG)

    # It returns when the node has reported readiness.
    system.run("systemctl", "enable", "--now", "gracchus")
    assert system.unit("Type") == "notify"
    wait_until(lambda: "Kafka Server started" in system.run("journalctl", "-qu", "gracchus"))
    assert Path(system.root, AUDIT_LOG.lstrip("/")).exists()
    produce(BOOTSTRAP, "before", runner=system.run)
    topics = system.run("/usr/lib/gracchus/bin/kafka-topics.sh", "--bootstrap-server", BOOTSTRAP, "--list")
    assert "greetings" in topics.split()
    exposure = re.search(r"level for gracchus.service: (\S+)", system.run("systemd-analyze", "security", "gracchus"))[1]
    report(f"{install[0]}: exposure of the unit", [float(exposure)], "of 10")
    assert float(exposure) < 2.5

    process = system.unit("MainPID")
    system.run(*upgrade)
    assert system.unit("MainPID") == process and "num.partitions=3" in system.run("cat", CONFIG)
    system.run("systemctl", "restart", "gracchus")
    produce(BOOTSTRAP, "after", runner=system.run)
    assert consume(BOOTSTRAP, runner=system.run) == ["before", "after"]
    assert not re.search(" ERROR |through the page cache", system.run("journalctl", "-u", "gracchus"))

    system.run(*remove)
    assert not Path(system.root, "usr/bin/gracchus").exists() and not Path(system.root, "usr/lib/gracchus").exists()
    assert not list(system.root.glob("etc/systemd/system/*/gracchus.service"))
    assert Path(system.root, "var/lib/gracchus/data/.kafka_cleanshutdown").exists()
    system.run(*install)
    system.run("systemctl", "start", "gracchus")
    assert consume(BOOTSTRAP, runner=system.run) == ["before", "after"]


@pytest.mark.parametrize("arch", ARCHS)
def test_the_packages_have_the_binary_of_their_architecture(arch, tmp_path):
    assert run("dpkg-deb", "--field", deb(arch), "Architecture").strip() == PLATFORMS[arch]
    assert run("rpm", "--dbpath", tmp_path / "db", "-qp", "--queryformat", "%{ARCH}", rpm(arch)) == arch
    run("dpkg-deb", "--extract", deb(arch), tmp_path / "deb")
    run("sh", "-c", 'rpm2archive - < "$0" | tar -xz ./usr/bin/gracchus', rpm(arch), cwd=tmp_path)
    for binary in (tmp_path / "deb/usr/bin/gracchus", tmp_path / "usr/bin/gracchus"):
        with node(arch, binary) as bootstrap:
            assert_serves(bootstrap)
