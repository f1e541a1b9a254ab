"""Packs any build of the program with the units and maintainer scripts of its commit.

deploy/package/build would compile the program again.
"""

import shutil
import tempfile
from pathlib import Path

from processes import run

REPOSITORY = Path(__file__).resolve().parents[2]


def build_package(program: Path, commit: str | None) -> Path:
    """Returns a .deb. Without a commit, its files are those of the working tree."""
    folder = Path(tempfile.mkdtemp(prefix="package-", dir=Path.cwd()))
    deploy = REPOSITORY / "deploy"
    if commit:
        run("git", "-C", REPOSITORY, "archive", "-o", folder / "deploy.tar", commit, "deploy")
        run("tar", "-C", folder, "-xf", folder / "deploy.tar")
        deploy = folder / "deploy"

    root = folder / "root"
    run("install", "-D", "--strip", program, root / "usr/bin/ward")
    _copy_units(deploy / "systemd", root / "usr/lib/systemd/system")

    for script in ("postinst", "prerm"):
        run("install", "-D", deploy / "package" / script, root / "DEBIAN" / script)
    (root / "DEBIAN/control").write_text(
        "Package: ward\nVersion: 0\nArchitecture: all\nMaintainer: Ward\nDescription: For tests\n"
    )

    package = folder / "ward.deb"
    run("dpkg-deb", "-Znone", "--build", root, package)
    shutil.rmtree(root)
    return package


def build_release(program: Path, revision: int = 1) -> Path:
    """Returns a release folder of the working tree, signed with a key that ends with the run."""
    keyring = Path("gnupg").absolute()
    signer = "test@example.org"
    with_key = ["env", f"GNUPGHOME={keyring}", f"WARD_SIGNING_KEY={signer}"]
    if not keyring.exists():
        keyring.mkdir(mode=0o700)
        run(*with_key, "gpg", "--batch", "--passphrase=", "--quick-gen-key", signer, "rsa3072")

    folder = Path(f"release-{revision}").absolute()
    options = ["--program", str(program), "--revision", str(revision), "--out", str(folder)]
    run(*with_key, REPOSITORY / "deploy/package/release", *options, timeout_seconds=1800)
    return folder


def signing_key() -> str:
    """The fingerprint of the key of `build_release`."""
    lines = run("gpg", "--homedir=gnupg", "--with-colons", "--list-keys").splitlines()
    return next(line.split(":")[9] for line in lines if line.startswith("fpr:"))


def _copy_units(source: Path, destination: Path) -> None:
    destination.mkdir(parents=True)

    for path in source.iterdir():
        if path.is_dir():
            shutil.copytree(path, destination / path.name)
        elif path.suffix != ".conf":
            text = path.read_text().replace("/usr/local/bin/ward", "/usr/bin/ward")
            (destination / path.name).write_text(text)
