"""Runs `gracchus dev` as a child process."""

from __future__ import annotations

import importlib.metadata
import os
import re
import shutil
import subprocess
import tempfile
import time
import warnings
import weakref
from collections.abc import Mapping
from pathlib import Path

_READY = re.compile(r"^serving (\S+?);.*\n(?:.*\n)*?console, .*: (http://\S+)\n", re.MULTILINE)
_UNKNOWN_KEY = re.compile(r"unknown key .*")
_POLL_SECONDS = 0.005


class StartError(RuntimeError):
    """The broker did not start. The message has its output."""


def binary() -> Path:
    """The path of the `gracchus` binary that this package installed."""
    for file in importlib.metadata.files("gracchus-server") or []:
        if file.name == "gracchus":
            return Path(str(file.locate())).resolve()
    raise FileNotFoundError("the gracchus binary is missing; reinstall gracchus-server")


class Broker:
    """A single-node cluster with a schema registry, on free loopback ports and in a temporary directory.

    It serves once the constructor returns. `close`, or the end of a `with` block, stops it and deletes its data.

    `config` has broker configuration keys, and `seed` names a file for `gracchus dev --seed`.
    """

    bootstrap_servers: str
    schema_registry_url: str
    """Also the address of the console and the REST proxy."""

    def __init__(
        self,
        config: Mapping[str, object] | None = None,
        *,
        seed: str | os.PathLike[str] | None = None,
        timeout: float = 60.0,
    ) -> None:
        command = [str(binary()), "dev", "--port=0", "--console-port=0"]
        command += [f"--override={key}={_text(value)}" for key, value in (config or {}).items()]
        command += [] if seed is None else [f"--seed={os.fspath(seed)}"]
        # These variables belong to the application under test, and would configure the broker.
        environment = {
            name: value for name, value in os.environ.items() if not name.startswith(("KAFKA_", "CLUSTER_ID"))
        }
        directory = Path(tempfile.mkdtemp(prefix="gracchus-"))
        command.append(f"--data-dir={directory / 'data'}")
        self._log = directory / "log"
        with self._log.open("wb") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment)
        self._stop = weakref.finalize(self, _stop, process, directory, os.getpid())
        try:
            self.bootstrap_servers, self.schema_registry_url = self._await_addresses(process, timeout)
            for message in _UNKNOWN_KEY.findall(self.log()):
                warnings.warn(message, stacklevel=2)
        except BaseException:
            self.close()
            raise

    def log(self) -> str:
        """What the broker has printed so far."""
        return self._log.read_text(encoding="utf-8", errors="replace")

    def close(self) -> None:
        """Stops the broker and deletes its data."""
        self._stop()

    def __enter__(self) -> Broker:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _await_addresses(self, process: subprocess.Popen[bytes], timeout: float) -> tuple[str, str]:
        deadline = time.monotonic() + timeout
        while not (ready := _READY.search(self.log())):
            if process.poll() is not None:
                raise StartError(f"the broker exited with code {process.returncode}:\n{self.log()}")
            if time.monotonic() > deadline:
                raise StartError(f"the broker did not start within {timeout} s:\n{self.log()}")
            time.sleep(_POLL_SECONDS)
        return ready[1], ready[2]


def _text(value: object) -> str:
    if isinstance(value, (list, tuple, set)):
        return ",".join(map(_text, value))
    return str(value).lower() if isinstance(value, bool) else str(value)


def _stop(process: subprocess.Popen[bytes], directory: Path, owner: int) -> None:
    # A forked child that exits must leave its parent's broker alone.
    if os.getpid() == owner:
        # The data is deleted next, so a clean shutdown would only take time.
        process.kill()
        process.wait()
        shutil.rmtree(directory)
