"""Renders the Helm chart."""

import json
import subprocess

import yaml

from wibertests.rig.paths import ROOT

CHART = ROOT / "packaging/helm/wiber"
NAMESPACE = "shop"


def helm(*arguments, values):
    """Runs a command of Helm on the chart, and returns the completed process."""
    command = [ROOT / ".build/clients/programs/bin/helm", *arguments, CHART, "-n", NAMESPACE, "-f", "-"]
    text = json.dumps({"image": {"repository": "example.com/wiber"}, **values})
    return subprocess.run(command, input=text, capture_output=True, text=True)


def render(values, release="wiber"):
    """Returns the resources of a release, by kind and name."""
    result = helm("template", release, values=values)
    assert result.returncode == 0, result.stderr
    resources = [x for x in yaml.load_all(result.stdout, getattr(yaml, "CSafeLoader", yaml.SafeLoader)) if x]
    named = {(x["kind"], x["metadata"]["name"]): x for x in resources}
    assert len(named) == len(resources), "two resources have the same name"
    return named
