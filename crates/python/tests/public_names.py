"""Prints the package's public names, one per line, for `cargo xtask released`. The argument is target/debug."""

import dis
import inspect
import shutil
import sys
import tempfile
from pathlib import Path

# Other special methods come and go with Python's version.
PROTOCOLS = {"__init__", "__enter__", "__exit__", "__iter__", "__next__", "__len__", "__getitem__", "__lt__"}


def assigned(function):
    """The attributes that a constructor sets."""
    steps = dis.get_instructions(function) if inspect.isfunction(function) else ()
    return [step.argval for step in steps if step.opname == "STORE_ATTR"]


def names(path, value):
    """A value's path, and those of its members or parameters."""
    yield path
    if inspect.ismodule(value):
        for name in value.__all__:
            yield from names(f"{path}.{name}", getattr(value, name))
    elif inspect.isclass(value):
        # What Exception or Enum brings is not ours.
        for base in (it for it in value.__mro__ if it.__module__.startswith("gracchus")):
            declared = {*vars(base), *getattr(base, "__annotations__", ()), *getattr(base, "__members__", ())}
            for name in {*declared, *assigned(vars(base).get("__init__"))}:
                if not name.startswith("_") or name in PROTOCOLS and name in vars(base):
                    member = getattr(value, name, None)
                    yield from names(f"{path}.{name}", None if inspect.isclass(member) else member)
    elif inspect.isfunction(value) or inspect.ismethod(value):
        for name, parameter in inspect.signature(value).parameters.items():
            if name != "self" and parameter.kind in (parameter.POSITIONAL_OR_KEYWORD, parameter.KEYWORD_ONLY):
                yield f"{path}({name})"


with tempfile.TemporaryDirectory() as site:
    package = Path(site, "gracchus")
    shutil.copytree(Path(__file__).resolve().parent.parent / "python/gracchus", package, ignore=shutil.ignore_patterns("*.so"))
    module = Path(sys.argv[1], "libgracchus_python." + ("dylib" if sys.platform == "darwin" else "so"))
    (package / "_native.abi3.so").symlink_to(module.resolve(strict=True))
    sys.path.insert(0, site)

    import gracchus.admin
    from gracchus import _settings

    print(*names("gracchus", gracchus), *names("gracchus.__version__", gracchus.__version__), sep="\n")
    for table in (_settings.ALIASES, _settings.OWN, _settings.WITHOUT_EFFECT, _settings.SECURITY):
        print(*(f"setting {key}" for key in table), sep="\n")
