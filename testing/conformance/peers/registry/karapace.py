#!/usr/bin/env python3
"""Karapace's tests of compatibility rules, unmodified, against a running registry.

Its unit tests call its rules in process: stand_ins.py puts functions in their place that ask the registry over HTTP.
Its tests over HTTP each expect an empty Karapace, and get a context of their own. All leave their subjects behind, so use a
registry that nobody needs. karapace-skips.tsv names the tests that cannot pass on one that follows Confluent's, and why.
"""
import argparse, asyncio, fnmatch, inspect, os, sys, uuid

HERE = os.path.dirname(os.path.realpath(__file__))
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "suites", "lib"))
import suite

suite.in_venv("karapace", "pytest==9.2.0 avro==1.12.2 aiohttp==3.14.5 requests==2.34.2")
import pytest
import stand_ins

COMMIT = "3bbc1f8d30d7b650f49b75128ba9a46fdab61a67"
# Files under tests/, and which of their tests are about the rules.
FILES = {
    "unit/test_avro_compatibility.py": ["*"],
    "unit/compatibility/jsonschema/test_jsonschema_compatibility.py": ["*"],
    "unit/compatibility/test_compatibility.py": ["*"],
    "unit/compatibility/test_protobuf_checks.py": ["*"],
    "unit/protobuf/test_protobuf_compatibility.py": ["*"],
    "unit/protobuf/test_protobuf_schema.py": ["*_compare*", "*compatible_*", "*self_referencing*"],
    "integration/test_jsonschema.py": ["*"],
    "integration/test_schema_compatibility.py": ["*"],
    "integration/test_schema_avro_references.py": ["*"],
    "integration/test_dependencies_compatibility_protobuf.py": ["*"],
    "integration/test_schema.py": ["*compat*", "*union*", "*transitive*", "test_enum_schema", "test_fixed_schema",
                                   "test_primitive_schema"],
}


def name_of(node_id):
    return node_id.split("/")[1] + "/" + node_id.split("::")[0].rsplit("/", 1)[1][:-3] + "::" + node_id.split("::", 1)[1]


class Plugin:
    """What their conftest.py and pytest-asyncio would do, and the lines of the report."""

    def __init__(self, skips, only):
        self.report, self.skips, self.only = suite.Report(), skips, only

    @pytest.fixture
    def registry_async_client(self):
        from karapace.core.client import Client
        client = Client(server_uri=f"{stand_ins.REGISTRY}contexts/.karapace-{uuid.uuid4()}/")
        client.path_for = lambda path: client.server_uri + path.lstrip("/")  # Theirs would drop the context.
        post = client.post

        async def post_with_their_code(*arguments: object, **named: object) -> object:
            """Karapace still has the error code 409 for an incompatible schema, where Confluent has 40901."""
            result = await post(*arguments, **named)
            if result.status_code == 409:
                assert result.json()["error_code"] == 40901
                result.json()["error_code"] = 409
            return result
        client.post = post_with_their_code
        return client

    def pytest_collection_modifyitems(self, items):
        def is_wanted(item):
            patterns = FILES[item.nodeid.split("::")[0].removeprefix("tests/")]
            return any(fnmatch.fnmatch(item.originalname, pattern) for pattern in patterns)
        items[:] = [item for item in items if is_wanted(item) and self.only in name_of(item.nodeid)]
        for item in items:
            name = name_of(item.nodeid)
            if why := self.skips.get(name) or self.skips.get(name.split("[")[0]):
                item.add_marker(pytest.mark.skip(why))

    @pytest.hookimpl(tryfirst=True)
    def pytest_pyfunc_call(self, pyfuncitem):
        if not inspect.iscoroutinefunction(pyfuncitem.obj):
            return None
        arguments = {name: pyfuncitem.funcargs[name] for name in inspect.signature(pyfuncitem.obj).parameters}

        async def run():
            try:
                await asyncio.wait_for(pyfuncitem.obj(**arguments), 300)
            finally:
                await arguments["registry_async_client"].close()
        asyncio.run(run())
        return True

    def pytest_collectreport(self, report):
        if report.failed:
            self.report.row(report.nodeid, "fail", 0, report.longreprtext[-200:])

    def pytest_runtest_makereport(self, item, call):
        name, error = name_of(item.nodeid), call.excinfo
        if error is None:
            if call.when == "call":
                self.report.row(name, "pass", call.duration)
        elif error.errisinstance(pytest.skip.Exception):
            self.report.row(name, "skip", 0, error.value.msg)
        else:
            lines = [str(entry.lineno + 1) for entry in error.traceback if entry.path == item.path]
            self.report.row(name, "fail", call.duration, f"line {', '.join(lines)}: {error.exconly()}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--registry", required=True, metavar="URL")
    parser.add_argument("--source", metavar="DIR", help="a checkout of Karapace; by default one is fetched")
    parser.add_argument("--only", default="", metavar="TEXT", help="the tests with this in their names")
    parser.add_argument("--all", action="store_true", help="also those that karapace-skips.tsv names")
    options = parser.parse_args()
    fetch = (f"rm -rf source; git init -q source; cd source; "
             f"git fetch -q --depth 1 https://github.com/Aiven-Open/karapace {COMMIT}; git checkout -q FETCH_HEAD")
    source = os.path.abspath(options.source or os.path.join(suite.install("karapace", fetch, COMMIT), "source"))
    with open(os.path.join(HERE, "karapace-skips.tsv")) as lines:
        skips = dict(line.rstrip("\n").split("\t") for line in lines if line.strip() and not line.startswith("#"))
    stand_ins.install(options.registry, source)
    os.chdir(source)
    sys.path.insert(0, source)
    plugin = Plugin({} if options.all else skips, options.only)
    flags = ["--noconftest", "-c", os.devnull, "--rootdir", source, "-p", "no:cacheprovider", "-p", "no:terminal",
             "--capture=no", "--continue-on-collection-errors"]
    status = pytest.main(flags + ["tests/" + file for file in FILES], plugins=[plugin])
    if status not in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED):
        plugin.report.row("pytest", "fail", 0, repr(status))
    plugin.report.finish()


main()
