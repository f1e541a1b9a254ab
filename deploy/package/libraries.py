"""Usage: libraries.py FOLDER. Writes ward.cdx.json (the SBOM) and NOTICES for `pack`.

Both list the crates that are linked into `ward`, without those that only build or test it.
"""

import json
import re
import subprocess
import sys
import tomllib
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

REPOSITORY = Path(__file__).resolve().parents[2]
TARGETS = ("x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu")

LICENCE_FILE = re.compile(
    r"(licen[cs]e|unlicense|copying|copyright|notice)(?!.*\.rs$)", re.IGNORECASE
)
# Folders of a crate, or of a C library in it, whose code is not linked.
UNLINKED_FOLDERS = {"contrib", "examples", "programs", "tests"}


@dataclass(frozen=True, order=True)
class Crate:
    name: str
    version: str
    licence: str
    authors: str
    repository: str | None
    folder: Path
    # Ward's own crates have none.
    checksum: str | None

    @property
    def reference(self) -> str:
        return f"{self.name}@{self.version}"


Graph = dict[Crate, set[Crate]]


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)

    folder = Path(sys.argv[1])
    graph = read_graph()
    (folder / "ward.cdx.json").write_text(json.dumps(sbom(graph), indent=2) + "\n")
    (folder / "NOTICES").write_text(notices(graph), encoding="utf-8")


def cargo(*arguments: str) -> str:
    command = ["cargo", *arguments, "--locked", "--quiet", "--color=never"]
    return subprocess.check_output(command, cwd=REPOSITORY, encoding="utf-8")


def read_crates() -> dict[tuple[str, str], Crate]:
    locked = tomllib.loads((REPOSITORY / "Cargo.lock").read_text())["package"]
    checksums = {(entry["name"], entry["version"]): entry.get("checksum") for entry in locked}

    platforms = [f"--filter-platform={target}" for target in TARGETS]
    packages = json.loads(cargo("metadata", "--format-version=1", *platforms))["packages"]

    return {
        (package["name"], package["version"]): Crate(
            name=package["name"],
            version=package["version"],
            # Old crates have a slash where SPDX has OR.
            licence=re.sub(r"\s*/\s*", " OR ", package["license"] or "NOASSERTION"),
            authors=", ".join(package["authors"]) or f"the authors of {package['name']}",
            repository=package["repository"],
            folder=Path(package["manifest_path"]).parent,
            checksum=checksums[package["name"], package["version"]],
        )
        for package in packages
    }


def read_graph() -> Graph:
    """The graph of `cargo metadata` would also have the features that only tests switch on."""
    crates = read_crates()
    targets = [f"--target={target}" for target in TARGETS]
    tree = cargo("tree", "-p", "ward", "--edges=normal,no-proc-macro", "--prefix=depth", *targets)

    graph: Graph = {}
    ancestors: list[Crate] = []
    for depth, name, version in re.findall(r"^(\d+)(\S+) v(\S+)", tree, re.MULTILINE):
        crate = crates[name, version]
        graph.setdefault(crate, set())

        del ancestors[int(depth) :]
        if ancestors:
            graph[ancestors[-1]].add(crate)
        ancestors.append(crate)

    return graph


def sbom(graph: Graph) -> dict[str, object]:
    ward = next(crate for crate in graph if crate.name == "ward")

    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {"component": component(ward, "application")},
        "components": [component(crate, "library") for crate in sorted(graph) if crate != ward],
        "dependencies": [
            {"ref": crate.reference, "dependsOn": sorted(used.reference for used in graph[crate])}
            for crate in sorted(graph)
        ],
    }


def component(crate: Crate, kind: str) -> dict[str, object]:
    fields: dict[str, object] = {
        "type": kind,
        "bom-ref": crate.reference,
        "name": crate.name,
        "version": crate.version,
        "licenses": [{"expression": crate.licence}],
    }

    # With a package URL, a scanner would take one of Ward's crates for a published namesake.
    if crate.checksum:
        fields["purl"] = f"pkg:cargo/{crate.name}@{quote(crate.version)}"
        fields["hashes"] = [{"alg": "SHA-256", "content": crate.checksum}]
    if crate.repository:
        fields["externalReferences"] = [{"type": "vcs", "url": crate.repository}]

    return fields


def notices(graph: Graph) -> str:
    libraries = [crate for crate in sorted(graph) if crate.checksum]

    users: dict[str, list[str]] = defaultdict(list)
    for crate in libraries:
        for text in licence_texts(crate) or [standard_text(crate)]:
            users[text.strip()].append(f"* {crate.name} {crate.version} ({crate.licence})\n")

    font_licence = (REPOSITORY / "hospital/reports/fonts/OFL.txt").read_text(encoding="utf-8")
    users[font_licence].append("* the fonts of reports\n")

    sections = [f"{'=' * 80}\n{''.join(names)}\n{text}\n" for text, names in users.items()]
    return "\n".join(["Ward contains these libraries. Their licences follow them.\n", *sections])


def licence_texts(crate: Crate) -> list[str]:
    return [
        path.read_text(encoding="utf-8", errors="replace")
        for path in sorted(crate.folder.rglob("*"))
        if LICENCE_FILE.match(path.name)
        and path.is_file()
        and UNLINKED_FOLDERS.isdisjoint(path.relative_to(crate.folder).parts)
    ]


def standard_text(crate: Crate) -> str:
    """For a crate that names its licence, but was published without the text."""
    choices = [] if " AND " in crate.licence else crate.licence.split(" OR ")

    if "Apache-2.0" in choices:
        return (REPOSITORY / "LICENSE-APACHE").read_text()
    if "MIT" in choices:
        text = (REPOSITORY / "LICENSE-MIT").read_text()
        return f"Copyright (c) {crate.authors}\n\n{text[text.index('Permission') :]}"
    if "CC0-1.0" in choices:
        return "Dedicated to the public domain by CC0 1.0 Universal."

    sys.exit(f"error: {crate.reference} has no text of {crate.licence}: add one to {__file__}")


if __name__ == "__main__":
    main()
