"""Prints each way in which a call of a released package would break with the current one.

The argument is the folder python/dlock of that release. The status is 0 if there is none.
"""
import importlib.util
import inspect
import pathlib
import sys
import types

import dlock

# Arguments whose default has changed on purpose, with a step in the changelog: (old, new).
CHANGED_DEFAULTS = {"lease": (30, None)}


def load_release(folder):
    """The release's stub file stands in for its C module, so nothing is compiled."""
    native = sys.modules["released._native"] = types.ModuleType("released._native")
    exec((folder / "_native.pyi").read_text(), vars(native))
    vars(native).update(dict.fromkeys(native.__annotations__, 0))

    spec = importlib.util.spec_from_file_location("released", folder / "__init__.py")
    package = sys.modules["released"] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(package)
    return package


def compare_calls(name, old, new):
    released = inspect.signature(old).parameters
    current = inspect.signature(new).parameters

    for place, was in enumerate(released.values()):
        now = current.get(was.name)
        if now is None:
            yield f"{name} has lost the argument {was.name}"
        elif now.kind not in (was.kind, now.POSITIONAL_OR_KEYWORD):
            yield f"{name}: {was.name} has become {now.kind.description}"
        elif was.kind != was.KEYWORD_ONLY and list(current).index(was.name) != place:
            yield f"{name}: {was.name} has moved"
        elif (was.default not in (was.empty, now.default)
              and CHANGED_DEFAULTS.get(was.name) != (was.default, now.default)):
            yield f"{name}: {was.name} no longer defaults to {was.default}"

    for now in current.values():
        if now.name not in released and now.default is now.empty:
            yield f"{name} requires the new argument {now.name}"


def compare_classes(old, new):
    for member, was in inspect.getmembers(old):
        name = f"{old.__name__}.{member}"
        is_public = not member.startswith("_")
        is_special_method = member.endswith("__") and inspect.isfunction(was)

        if (is_public or is_special_method) and member not in dir(new):
            yield f"{name} is gone"
        elif is_public and inspect.isfunction(was):
            yield from compare_calls(name, was, getattr(new, member))


def compare_packages(old, new):
    for name in old.__all__:
        if name not in new.__all__:
            yield f"{name} is gone"
        elif inspect.isclass(getattr(old, name)):
            yield from compare_classes(getattr(old, name), getattr(new, name))

    # Only the package itself creates a Lock or a Mutex.
    yield from compare_calls("Locks", old.Locks, new.Locks)


breaks = compare_packages(load_release(pathlib.Path(sys.argv[1])), dlock)
sys.exit("\n".join(breaks) or 0)
