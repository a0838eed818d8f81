"""One release number for binary, packages, image and chart, above that of every earlier build."""

import re
import subprocess
from pathlib import Path

import pytest
import yaml

from support.rigs.relay import ROOT, binary

CHART_PATH = "deploy/helm/outrider/Chart.yaml"
CHART = yaml.safe_load(Path(ROOT, CHART_PATH).read_text())
RELEASE = CHART["version"]


def output(*command, cwd=ROOT):
    return subprocess.check_output(command, cwd=cwd, text=True, stderr=subprocess.STDOUT).strip()


def version_of(source):
    script = source / "probe.cmake"
    script.write_text(
        f"include({ROOT}/cmake/version.cmake)\noutrider_version({source})\n"
        "message(${OUTRIDER_VERSION})\n"
    )
    return output("cmake", "-P", script)


def assert_sorted(older, newer):
    output("dpkg", "--compare-versions", older, "lt", newer)
    assert output("rpm", "--eval", f"%{{lua:print(rpm.vercmp('{older}', '{newer}'))}}") == "-1"


def test_binary_chart_image_and_changelog_agree():
    assert re.fullmatch(r"\d+\.\d+\.\d+", RELEASE)
    assert output(binary(), "--version").split()[1].split("+")[0] == RELEASE
    assert CHART["appVersion"] == RELEASE
    example = Path(ROOT, "deploy/kubernetes/example/kustomization.yaml").read_text()
    assert yaml.safe_load(example)["images"][0]["newTag"] == RELEASE
    assert f"\n## {RELEASE}\n" in next(Path(ROOT, "docs").rglob("CHANGELOG.md")).read_text()


@pytest.mark.parametrize("commit", ["4cbaf54", "3226b44"])
def test_it_sorts_above_the_earlier_releases(commit):
    built = output(binary(), "--version").split()[1]
    package = f"0.1.0~{output('git', 'rev-list', '--count', commit)}.g{commit}"
    for older in (package, f"0.1.0+{commit}", "0.1.0"):
        assert_sorted(older, built)
        assert_sorted(older, RELEASE)


def test_the_chart_sorts_above_the_released_one():
    older = yaml.safe_load(output("git", "show", f"3226b44:{CHART_PATH}"))["version"]
    assert [int(part) for part in older.split(".")] < [int(part) for part in RELEASE.split(".")]


def test_builds_sort_as_the_history_does_whatever_the_tags(tmp_path):
    def git(*words):
        identity = ("-c", "user.name=t", "-c", "user.email=t@example.invalid")
        return output("git", *identity, *words, cwd=tmp_path)

    git("init", "-q")
    older = version_of(tmp_path)
    assert older == RELEASE
    for count in range(1, 11):
        git("commit", "--allow-empty", "-qm", "one more")
        git("tag", "-am", "a tag", f"v0.0.{count}")
        newer = version_of(tmp_path)
        assert newer == f"{RELEASE}+{count}.g{git('rev-parse', '--short', 'HEAD')}"
        assert_sorted(older, newer)
        older = newer
    git("add", "probe.cmake")
    assert version_of(tmp_path) == older + ".dirty"


def test_a_source_archive_brings_its_version(tmp_path):
    (tmp_path / "VERSION").write_text("1.2.3+4.gabc\n")
    assert version_of(tmp_path) == "1.2.3+4.gabc"
