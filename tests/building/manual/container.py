"""Prints the command of a sample in docs/containers.md, quoted for a shell.

usage: container.py Dockerfile|CronJob|Deployment|probe|script JOB_NAME
"""
import json
import pathlib
import re
import shlex
import sys

import yaml

PAGE = pathlib.Path("docs/containers.md").read_text()


def expanded(container, job):
    """Kubernetes replaces $(NAME) in the command with the container's variable."""
    fields = {"metadata.labels['batch.kubernetes.io/job-name']": job}
    words = container["command"]
    for variable in container.get("env", []):
        value = fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
        words = [word.replace(f"$({variable['name']})", value) for word in words]
    return words


def command(kind, job):
    if kind == "Dockerfile":
        return json.loads(re.search(r"^ENTRYPOINT (.*)", PAGE, re.M)[1])
    if kind == "script":
        return ["sh", "-c", re.search(r"^```sh\n(.*?)^```", PAGE, re.M | re.S)[1]]
    if kind == "probe":
        return container_of("Deployment")["readinessProbe"]["exec"]["command"]
    return expanded(container_of(kind), job)


def container_of(kind):
    manifests = map(yaml.safe_load, re.findall(r"^```yaml\n(.*?)^```", PAGE, re.M | re.S))
    [spec] = [manifest["spec"] for manifest in manifests if manifest["kind"] == kind]
    if kind == "CronJob":
        spec = spec["jobTemplate"]["spec"]
    else:
        assert spec["selector"]["matchLabels"] == spec["template"]["metadata"]["labels"]

    [container] = spec["template"]["spec"]["containers"]
    assert container["envFrom"] == [{"secretRef": {"name": "dlock"}}]
    return container


print(shlex.join(command(*sys.argv[1:])))
