"""Runs the test suites of Iggy's Python clients, unmodified, each against a fresh node: suites.py WHIPPET [VERSION ...].

The suites come from the clients' source packages. The failures must be exactly those of suites.toml, each with its expected message.
"""

import contextlib
import fnmatch
import hashlib
import io
import json
import os
import re
import shlex
import subprocess
import sys
import tarfile
import tempfile
import time
import tomllib
import urllib.parse
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

MANIFEST = tomllib.loads(Path(__file__).with_suffix(".toml").read_text())
PORTS = {"tcp": 8090, "http": 3000, "quic": 8080, "websocket": 8092}
PROJECT = os.environ.get("PIP_INDEX_URL", "https://pypi.org/simple").rstrip("/") + "/apache-iggy/"


def download(url: str) -> bytes:
    with urllib.request.urlopen(url, timeout=180) as response:
        return response.read()


def unpack(version: str, work: Path) -> Path:
    """Returns the source package's directory. `pip download` would need Rust, to build its metadata."""
    name = f"apache_iggy-{version}"
    link = re.search(rf'href="([^"]*{re.escape(name)}\.tar\.gz)', download(PROJECT).decode())
    if not link:
        sys.exit(f"{PROJECT} has no source package of version {version}")
    archive = download(urllib.parse.urljoin(PROJECT, link[1]))
    if hashlib.sha256(archive).hexdigest() != MANIFEST["suites"][version]["sha256"]:
        sys.exit(f"the checksum of {name}.tar.gz differs from that in suites.toml")
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        tar.extractall(work)
    return work / name


@contextlib.contextmanager
def running_node(whippet: Path, work: Path) -> Iterator[None]:
    """Runs a node on the default ports, which some tests hard-code."""
    ready = work / "ready.json"
    command = [whippet, "up", "--data", work / "data", "--ready-file", ready]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            deadline = time.monotonic() + 60
            while not (ready.exists() and ready.stat().st_size):
                if process.poll() is not None or time.monotonic() > deadline:
                    sys.exit("the node did not become ready")
                time.sleep(0.1)
            node = json.loads(ready.read_text())["nodes"][0]
            for listener, port in PORTS.items():
                if not node[listener].endswith(f":{port}"):
                    sys.exit(f"the suites need port {port}, which is in use")
            yield
        finally:
            process.terminate()


def run_suite(whippet: Path, version: str, work: Path) -> dict[str, str | None]:
    """Returns each test's failure, or None if it passed. A skipped test counts as failed."""
    source, python, report = unpack(version, work), work / "venv/bin/python", work / "report.xml"
    subprocess.run(["bash", Path(__file__).with_name("create-venv"), work / "venv"], check=True)
    subprocess.run([python, "-m", "pip", "install", "--quiet", f"apache-iggy=={version}", *MANIFEST["tools"]], check=True)

    # The suites expect the layout of their repository, and restart a server of their own from its build directory.
    project, server = source / "foreign/python", source / "target/debug/iggy-server"
    for name in "pyproject.toml", "apache_iggy.pyi":
        (project / name).write_bytes((source / name).read_bytes())
    server.parent.mkdir(parents=True)
    server.write_text(f'#!/bin/sh\nexec {shlex.quote(str(whippet))} server "$@"\n')
    server.chmod(0o755)

    env = {name: value for name, value in os.environ.items() if not name.startswith("IGGY_")}  # they would name another server
    with running_node(whippet, work):
        ignored = [f"--ignore={path}" for path in MANIFEST["not_run"]]
        command = [python, "-m", "pytest", "-qq", "--no-summary", f"--junitxml={report}", *ignored]
        subprocess.run(command, cwd=project, env=env, timeout=3600, check=False)
    results = {}
    for case in ElementTree.parse(report).iter("testcase"):
        name = f"{case.attrib['classname'].removeprefix('tests.')}.{case.attrib['name']}"
        problems = [f"{p.get('message')}\n{p.text}" for p in case if p.tag in ("failure", "error", "skipped")]
        results[name] = results.get(name) or "\n".join(problems) or None
    return results


def judge(results: dict[str, str | None], expected: list[dict[str, Any]]) -> Iterator[str]:
    """Yields the differences between the results and the expected failures."""
    failures = {name: text for name, text in results.items() if text}
    for entry in expected:
        matched = [
            name
            for name, text in failures.items()
            if any(fnmatch.fnmatchcase(name, pattern) for pattern in entry["tests"]) and re.search(entry["message"], text)
        ]
        if len(matched) != entry["count"]:
            yield f"{len(matched)} tests fail instead of {entry['count']}: {entry['reason']}"
        for name in matched:
            del failures[name]
    for name, text in failures.items():
        yield f"unexpected failure of {name}: {text}"


def main() -> None:
    versions = sys.argv[2:] or list(MANIFEST["suites"])
    if len(sys.argv) < 2 or not set(versions) <= set(MANIFEST["suites"]):
        sys.exit(f"usage: suites.py WHIPPET [{'|'.join(MANIFEST['suites'])} ...]")
    problems = []
    for version in versions:
        suite = MANIFEST["suites"][version]
        with tempfile.TemporaryDirectory() as work:
            results = run_suite(Path(sys.argv[1]).resolve(), version, Path(work))
        print(f"apache-iggy {version}: {list(results.values()).count(None)} of {len(results)} tests pass", flush=True)
        if len(results) != suite["tests"]:
            problems.append(f"{version}: {len(results)} tests ran instead of {suite['tests']}")
        problems += [f"{version}: {p}" for p in judge(results, [e for e in MANIFEST["failures"] if version in e["versions"]])]
    if problems:
        sys.exit("\n\n".join(problems))


if __name__ == "__main__":
    main()
