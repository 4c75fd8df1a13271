"""Prints the command of a sample in docs/containers.md, quoted for a shell.

usage: container.py Dockerfile|CronJob|Deployment
"""
import json
import pathlib
import re
import shlex
import sys

import yaml

PAGE = pathlib.Path("docs/containers.md").read_text()


def command(kind):
    if kind == "Dockerfile":
        return json.loads(re.search(r"^ENTRYPOINT (.*)", PAGE, re.M)[1])

    manifests = map(yaml.safe_load, re.findall(r"^```yaml\n(.*?)^```", PAGE, re.M | re.S))
    [spec] = [manifest["spec"] for manifest in manifests if manifest["kind"] == kind]
    if kind == "CronJob":
        spec = spec["jobTemplate"]["spec"]
    else:
        assert spec["selector"]["matchLabels"] == spec["template"]["metadata"]["labels"]

    [container] = spec["template"]["spec"]["containers"]
    assert container["envFrom"] == [{"secretRef": {"name": "dlock"}}]
    return container["command"]


print(shlex.join(command(sys.argv[1])))
