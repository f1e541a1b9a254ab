"""Checks a release folder against the fingerprint of its signer. It runs on the control machine.

This script comes from that folder, so it cannot detect somebody who has also changed the playbook.
"""

from __future__ import annotations

import hashlib
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path


def main(folder: Path, fingerprint: str) -> None:
    if not shutil.which("gpg"):
        sys.exit("Install GnuPG on this machine: `gpg` checks the release.")
    if not (folder / "SHA256SUMS").is_file():
        sys.exit(f"{folder} is no release folder. Name one with ward_release.")

    problems = list(signature_problems(folder, fingerprint)) or list(file_problems(folder))
    if problems:
        sys.exit("\n".join([*problems, f"Correct that, or get a new copy of {folder}."]))


def signature_problems(folder: Path, fingerprint: str) -> Iterator[str]:
    with tempfile.TemporaryDirectory() as home:

        def gpg(*arguments: str) -> list[list[str]]:
            """Returns the fields of each status line."""
            command = ["gpg", "--batch", "--no-autostart", f"--homedir={home}", "--status-fd=1"]
            run = subprocess.run(
                [*command, *arguments], cwd=folder, capture_output=True, check=False
            )
            return [line.split()[1:] for line in run.stdout.decode(errors="replace").splitlines()]

        # Hosts trust every key in this file, so it may have no second one.
        keys = {line[2] for line in gpg("--import", "ward.asc") if line[:1] == ["IMPORT_OK"]}
        verdict = gpg("--verify", "SHA256SUMS.asc", "SHA256SUMS")

    if keys != {fingerprint.replace(" ", "").upper()}:
        yield "ward.asc is not the key that ward_signing_key names."
    elif not any(line[:1] == ["GOODSIG"] for line in verdict):
        yield "SHA256SUMS has no valid signature, or the key has expired."


def file_problems(folder: Path) -> Iterator[str]:
    signed = {"SHA256SUMS", "SHA256SUMS.asc"}
    for line in (folder / "SHA256SUMS").read_text().splitlines():
        digest, name = line.split("  ", 1)
        signed.add(name)

        path = folder / name
        if not path.is_file() or hashlib.sha256(path.read_bytes()).hexdigest() != digest:
            yield f"{name} is missing, or was changed after signing."

    for path in sorted(folder.rglob("*")):
        name = str(path.relative_to(folder))
        is_folder = path.is_dir() and not path.is_symlink()
        # Python writes these when Ansible loads the filters.
        is_cache = path.match("filter_plugins/__pycache__/*.pyc")
        if name not in signed and not is_folder and not is_cache:
            yield f"{name} is not part of the release: move it out of the folder."


if __name__ == "__main__":
    main(Path(sys.argv[1]).expanduser().resolve(), sys.argv[2])
