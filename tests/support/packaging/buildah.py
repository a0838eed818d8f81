"""Debian's buildah, with a storage of its own. It needs root, but no daemon and no registry.

Its chroot isolation shares this machine's network and processes.
"""

import json

from support import cleanup
from support.downloads.fetch import run
from support.paths import BUILD, CHECKOUT

_ISOLATION = "--isolation=chroot"


class Buildah:
    def __init__(self):
        # The driver vfs copies each layer whole, which a small /tmp could not hold.
        storage = cleanup.temporary_directory("buildah-", parent=BUILD)
        state = cleanup.temporary_directory("buildah-")
        self._program = [
            "buildah",
            "--storage-driver=vfs",
            f"--root={storage}",
            f"--runroot={state}",
        ]

    def import_root(self, root, image):
        """Makes an image of a folder."""
        container = self._call("from", "scratch")
        run("cp", "-a", f"{root}/.", self._call("mount", container))
        self._call("commit", "--rm", container, image)

    def build(self, dockerfile, image, **contexts):
        """Builds in the checkout. `contexts` has a folder for each stage that it replaces."""
        replaced = [f"--build-context={stage}={folder}" for stage, folder in contexts.items()]
        words = [_ISOLATION, "--pull=never", *replaced, "-f", dockerfile, "-t", image]
        self._call("build", *words, CHECKOUT)

    def settings(self, image):
        """Its OCI configuration: Entrypoint, Cmd, User and so on."""
        return json.loads(self._call("inspect", "--type=image", image))["OCIv1"]["config"]

    def create(self, image):
        return self._call("from", "--pull=never", image)

    def command(self, container, words, *options):
        """What runs `words` with the image's user and variables, but without its entry point."""
        return [*self._program, "run", _ISOLATION, *options, container, "--", *words]

    def _call(self, *words):
        return run(*self._program, *words).strip()
