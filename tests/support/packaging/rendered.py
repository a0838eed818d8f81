"""What the chart, Kustomize, Compose, the image and the unit would start, as a Launch.

The first three are rendered by their own tools. Pods are read as a kubelet reads them.
"""

import base64
import json
import re
import shlex
from dataclasses import dataclass, field

import yaml

from support.downloads import deploy_tools
from support.downloads.deploy_tools import ROOT
from support.packaging import debian_package, deploy_files

CHART = ROOT / "deploy" / "helm" / "outrider"
EXAMPLE_VALUES = ROOT / "deploy" / "helm" / "example-values.yaml"
OVERLAY = ROOT / "deploy" / "kubernetes" / "example"


@dataclass
class Launch:
    command: list
    environment: dict
    files: dict = field(default_factory=dict)  # {path: text}
    folders: list = field(default_factory=list)  # Empty and writable.


def image(arguments=None, **variables):
    """`docker run -e … outrider ARGUMENTS`"""
    text = deploy_files.read(deploy_files.DOCKERFILE)
    steps = dict(deploy_files.instructions(text))
    command = json.loads(steps["ENTRYPOINT"]) + list(arguments or json.loads(steps["CMD"]))
    return Launch(command, {**deploy_files.image_environment(text), **variables})


def chart(values=None, *arguments, release="shop"):
    """The manifests for the example's values, with `values` over them."""
    files = ["-f", EXAMPLE_VALUES, "-f", "-"]
    text = values if isinstance(values, str) else json.dumps(values or {}, ensure_ascii=False)
    return _manifests(
        deploy_tools.run("helm", "template", release, CHART, *files, *arguments, text=text)
    )


def kustomization(folder=OVERLAY):
    return _manifests(deploy_tools.run("kubectl", "kustomize", folder))


def _manifests(text):
    return [one for one in yaml.safe_load_all(text) if one]


def one(manifests, kind, name=None):
    (found,) = [
        each
        for each in manifests
        if each["kind"] == kind and name in (None, each["metadata"]["name"])
    ]
    return found


def secret(name, **data):
    encoded = {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "data": encoded}


def pod(spec, manifests):
    """Its container; `manifests` hold the ConfigMaps and Secrets that it names."""

    def data(kind, name):
        entries = one(manifests, kind, name)["data"]
        if kind == "ConfigMap":
            return entries
        return {key: base64.b64decode(value).decode() for key, value in entries.items()}

    (container,) = spec["containers"]
    launch = image(container.get("args"))
    for source in container.get("envFrom", []):
        launch.environment.update(data("Secret", source["secretRef"]["name"]))
    for variable in container.get("env", []):
        launch.environment[variable["name"]] = variable["value"]
    volumes = {volume["name"]: volume for volume in spec["volumes"]}
    for mount in container["volumeMounts"]:
        volume, folder = volumes[mount["name"]], mount["mountPath"]
        if "emptyDir" in volume:
            launch.folders.append(folder)
            continue
        if "configMap" in volume:
            entries = data("ConfigMap", volume["configMap"]["name"])
        else:
            entries = data("Secret", volume["secret"]["secretName"])
        launch.files.update({f"{folder}/{key}": text for key, text in entries.items()})
    return launch


def probe_target(spec, probe):
    """(port, path) of a pod's livenessProbe or readinessProbe."""
    (container,) = spec["containers"]
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    get = container[probe]["httpGet"]
    return ports[get["port"]], get["path"]


def compose(**variables):
    arguments = ["-f", deploy_files.COMPOSE, "config", "--format", "json"]
    # Compose prints what it could read again, with each $ doubled.
    return json.loads(
        deploy_tools.run("docker-compose", *arguments, **variables).replace("$$", "$")
    )


def service(definition):
    """A service of Compose that has the relay's image, or an entry point of its own."""
    if definition.get("entrypoint"):
        launch = Launch(definition["entrypoint"] + definition["command"], {})
    else:
        launch = image(definition.get("command"))
    launch.environment.update(definition.get("environment", {}))
    launch.folders += [mount.split(":")[0] for mount in definition.get("tmpfs", [])]
    for volume in definition.get("volumes", []):
        if volume["type"] == "bind":
            launch.files[volume["target"]] = deploy_files.read(volume["source"])
        else:
            launch.folders.append(volume["target"])
    return launch


def unit(instance, files):
    """outrider@INSTANCE on a host with these files."""

    def values(name):
        return [value.replace("%i", instance) for value in debian_package.unit_values(name)]

    assert all(path in files for path in values("AssertPathExists"))
    lines = "\n".join(files.get(path.lstrip("-"), "") for path in values("EnvironmentFile"))
    variables = dict(re.findall(r"^(\w+)=(.*)$", lines, flags=re.M))
    (command,) = values("ExecStart")
    folders = [f"/run/{name}" for name in values("RuntimeDirectory")]
    return Launch(shlex.split(command), variables, files, folders)
