#!/usr/bin/env python3
"""SPDX SBOM and third-party notices of the program or the library, from the records of conda and dpkg.

Usage: sbom.py BINARY VERSION OUTPUT_FOLDER [SHIPPED_BINARY]. Writes outrider.spdx.json (SPDX 2.3)
with every package whose library the binary loads, directly or not, and every package whose headers
or static library became part of it; and THIRD-PARTY-NOTICES.txt with their licences. The checksum
is that of SHIPPED_BINARY, the copy that bundle.py made. Times are SOURCE_DATE_EPOCH's, so the same
binary on the same machine gives the same bytes.
"""

import datetime
import hashlib
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import origins

# Compiled into the binary: headers only, or a static library.
COMPILED_IN = (
    "libcli11-dev",
    "libexpected-dev",
    "libspdlog-dev",
    "libfmt-dev",
    "rapidjson-dev",
    "libutfcpp-dev",
    "prometheus-cpp-dev",
    "libstdc++-*-dev",
)
COMPILED_IN_CONDA = ("cli11", "cpp-expected", "rapidjson", "spdlog", "utfcpp")
# The library has no command line.
ONLY_IN_PROGRAM = "libcli11-dev"
# conda-forge's package has no licence file; the header begins with the text.
LICENCE_IN_HEADER = {"utfcpp": "include/utf8.h"}
SPDX_EXPRESSION = r"[\w.+-]+( (AND|OR|WITH) [\w.+-]+)*"


def read(path):
    return path.read_text(encoding="utf-8", errors="replace").rstrip()


def debian_packages(patterns, how):
    """Those that are installed."""
    fields = "${db:Status-Status}\\t${Package}\\t${Version}\\t${Architecture}\\t${Homepage}"
    listed = subprocess.run(
        ["dpkg-query", "-W", f"-f={fields}\\n", *patterns],
        capture_output=True,
        text=True,
        check=False,
    ).stdout
    rows = [line.split("\t") for line in listed.splitlines()]
    return list(
        {row[1]: debian_package(*row[1:], how) for row in rows if row[0] == "installed"}.values()
    )


def debian_package(name, version, architecture, homepage, how):
    path = Path(f"/usr/share/doc/{name}/copyright")
    if not path.exists():
        raise SystemExit(
            f'sbom.py: "{path}" is missing; documentation was left out when '
            "the package was installed"
        )
    escaped = version.replace(":", "%3A").replace("+", "%2B")
    return {
        "name": name,
        "version": version,
        "homepage": homepage,
        "how": how,
        "supplier": "Debian",
        "licence": "NOASSERTION",
        "notice": read(path),
        "purl": f"pkg:deb/debian/{name}@{escaped}?arch={architecture}",
    }


def conda_licence_texts(package):
    name = package.record["name"]
    paths = sorted(path for path in package.unpacked("info/licenses").rglob("*") if path.is_file())
    # librdkafka lists there the code of others that it contains.
    paths += [
        package.unpacked(file)
        for file in sorted(package.record["files"])
        if file.startswith("share/licenses/") or file.endswith("/LICENSES.txt")
    ]
    texts = [read(path) for path in paths]
    if not texts and name in LICENCE_IN_HEADER:
        texts = [read(package.unpacked(LICENCE_IN_HEADER[name])).partition("#ifndef")[0].rstrip()]
    if not texts:
        raise SystemExit(f"sbom.py: conda-forge's {name} has no licence text")
    return list(dict.fromkeys(texts))


def conda_package(package, how):
    record = package.record
    name, version, licence = record["name"], record["version"], record.get("license", "")
    homepage = json.loads(package.unpacked("info/about.json").read_bytes()).get("home", "")
    heading = f"Licence: {licence}\nHome: {homepage}\nBuild of conda-forge: {record['build']}"
    return {
        "name": name,
        "version": version,
        "homepage": homepage,
        "how": how,
        "supplier": "conda-forge",
        "licence": licence if re.fullmatch(SPDX_EXPRESSION, licence) else "NOASSERTION",
        "notice": "\n\n".join([heading, *conda_licence_texts(package)]),
        "purl": f"pkg:conda/{name}@{version}?build={record['build']}&channel=conda-forge"
        f"&subdir={record['subdir']}",
    }


def source_package(name, project, licence, record, how):
    version = read(record / "version")
    return {
        "name": name,
        "version": version,
        "how": how,
        "homepage": f"https://github.com/{project}",
        "supplier": "Debian",
        "licence": licence,
        "notice": read(record / "copyright"),
        "purl": f"pkg:deb/debian/{name}@{version.replace('+', '%2B')}?arch=source",
    }


def merging_librdkafka(record):
    one = source_package(
        "librdkafka", "confluentinc/librdkafka", "BSD-2-Clause", record, "DYNAMIC_LINK"
    )
    change = (
        f"Built from Debian's source package {one['version']}, with Outrider's addition that "
        "merges Produce requests\n(packaging/librdkafka in Outrider's source, BSD-2-Clause)."
    )
    return {
        **one,
        "version": f"{one['version']}+merge",
        "source": change.replace("\n", " "),
        "notice": f"{change}\n\n{one['notice']}",
    }


def built_from_source(prefix):
    """Those that scripts/dev/debian_sources.sh has put into the environment."""
    found = []
    for name, project, licence in (
        ("librabbitmq", "alanxz/rabbitmq-c", "MIT"),
        ("nats.c", "nats-io/nats.c", "Apache-2.0"),
    ):
        record = prefix / "share" / name
        if (record / "version").exists():
            found.append(source_package(name, project, licence, record, "STATIC_LINK"))
    return found


def is_library(binary):
    return ".so" in Path(binary).suffixes


def packages(binary):
    libraries = origins.libraries(binary)
    portable = origins.portable(libraries)
    conda = {library.conda.record["name"]: library.conda for library in libraries if library.conda}
    found = [conda_package(package, "DYNAMIC_LINK") for package in conda.values()]
    found += [merging_librdkafka(one.source_record) for one in libraries if one.source_record]
    if portable:  # glibc is the host's, of whatever version.
        found += [
            conda_package(package, "STATIC_LINK")
            for package in origins.conda_packages(conda["libpq"].prefix)
            if package.record["name"] in COMPILED_IN_CONDA
        ]
        found += built_from_source(conda["libpq"].prefix)
    else:
        owners = origins.debian_owners([one.path for one in libraries if not one.is_bundled])
        found += debian_packages(owners, "DYNAMIC_LINK")
        found += [
            one
            for one in debian_packages(COMPILED_IN, "STATIC_LINK")
            if not (is_library(binary) and one["name"] == ONLY_IN_PROGRAM)
        ]
    return sorted(found, key=lambda one: (one["name"], one["supplier"]))


def spdx_id(one):
    return "SPDXRef-" + re.sub(r"[^A-Za-z0-9.-]", "-", f"{one['supplier']}-{one['name']}")


def sbom(binary, version, found):
    with open(binary, "rb") as file:
        digest = hashlib.sha256(file.read()).hexdigest()
    made = datetime.datetime.fromtimestamp(
        int(os.environ.get("SOURCE_DATE_EPOCH", "0")), datetime.timezone.utc
    )
    own = {
        "SPDXID": "SPDXRef-outrider",
        "name": "outrider",
        "versionInfo": version,
        "downloadLocation": "NOASSERTION",
        "filesAnalyzed": False,
        "licenseConcluded": "Apache-2.0",
        "licenseDeclared": "Apache-2.0",
        "copyrightText": "NOASSERTION",
        "primaryPackagePurpose": "LIBRARY" if is_library(binary) else "APPLICATION",
        "checksums": [{"algorithm": "SHA256", "checksumValue": digest}],
    }
    others = [
        {
            "SPDXID": spdx_id(one),
            "name": one["name"],
            "versionInfo": one["version"],
            "downloadLocation": "NOASSERTION",
            "filesAnalyzed": False,
            "licenseConcluded": "NOASSERTION",
            "licenseDeclared": one["licence"],
            "copyrightText": "NOASSERTION",
            "supplier": f"Organization: {one['supplier']}",
            **({"homepage": one["homepage"]} if one["homepage"] else {}),
            **({"sourceInfo": one["source"]} if "source" in one else {}),
            "externalRefs": [
                {
                    "referenceCategory": "PACKAGE-MANAGER",
                    "referenceType": "purl",
                    "referenceLocator": one["purl"],
                }
            ],
        }
        for one in found
    ]
    return {
        "spdxVersion": "SPDX-2.3",
        "dataLicense": "CC0-1.0",
        "SPDXID": "SPDXRef-DOCUMENT",
        "name": f"outrider-{version}",
        "documentNamespace": f"urn:outrider:{version}:{digest}",
        "creationInfo": {
            "created": made.strftime("%Y-%m-%dT%H:%M:%SZ"),
            "creators": ["Tool: outrider-packaging-sbom"],
        },
        "packages": [own] + others,
        "relationships": [
            {
                "spdxElementId": "SPDXRef-DOCUMENT",
                "relationshipType": "DESCRIBES",
                "relatedSpdxElement": "SPDXRef-outrider",
            }
        ]
        + [
            {
                "spdxElementId": "SPDXRef-outrider",
                "relationshipType": one["how"],
                "relatedSpdxElement": spdx_id(one),
            }
            for one in found
        ],
    }


def notices(version, found):
    parts = [
        f"Third-party notices of outrider {version}\n\nThe program loads or contains the "
        "following packages. Their licences follow.\n"
    ]
    suppliers = {one["supplier"] for one in found}
    if "conda-forge" in suppliers:
        parts.append(
            "Unless their entry says otherwise, the libraries in lib/outrider are "
            "conda-forge's builds,\nwithout debugging symbols and with other default "
            "paths. You may replace them.\nEach package's "
            "recipe (its conda-forge feedstock,\nalso in info/recipe of the package) "
            "names its source archive and holds its patches.\n"
        )
    if "Debian" in suppliers:
        parts.append(
            "Licences that Debian's packages name by reference are in /usr/share/common-licenses.\n"
        )
    for one in found:
        parts.append(f"{'=' * 79}\n{one['name']} {one['version']}\n{'=' * 79}\n\n{one['notice']}\n")
    return "\n".join(parts)


def main():
    if len(sys.argv) not in (4, 5):
        raise SystemExit("usage: sbom.py BINARY VERSION OUTPUT_FOLDER [SHIPPED_BINARY]")
    binary, version, folder, *shipped = sys.argv[1:]
    found = packages(Path(binary))
    with open(os.path.join(folder, "outrider.spdx.json"), "w", encoding="utf-8") as out:
        json.dump(sbom(shipped[0] if shipped else binary, version, found), out, indent=1)
        out.write("\n")
    with open(os.path.join(folder, "THIRD-PARTY-NOTICES.txt"), "w", encoding="utf-8") as out:
        out.write(notices(version, found))
    print(
        f"sbom.py: {len(found)} packages, "
        f"{sum(one['how'] == 'STATIC_LINK' for one in found)} of them compiled in"
    )


if __name__ == "__main__":
    main()
