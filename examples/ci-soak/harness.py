"""Steps of the CI soak. Each command runs in a pod, and returns its outputs in the termination message.

The pods share a volume with these directories:

    cache/DIGEST/           packages of a lock file, which all runs share
    runs/UID/home/          home directory, which must be empty after each iteration
    runs/UID/iteration/     checkout and result of each section
    runs/UID/journal        one line for each step that has started in an iteration
"""

import contextlib
import hashlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

IMAGE = Path(__file__).parent
WORKSPACE = Path("/workspace")
RUN = WORKSPACE / "runs" / os.environ.get("SOAK_RUN_UID", "")
HOME, ITERATION, JOURNAL = RUN / "home", RUN / "iteration", RUN / "journal"
ARTIFACTS = Path(os.environ.get("SOAK_ARTIFACTS", ""))
STEP = os.environ.get("SOAK_STEP", "").rpartition("/")[2]
SECRET_NAME = re.compile("TOKEN|SECRET|PASSWORD|CREDENTIAL|KEY", re.IGNORECASE)
# The lines of pytest that start with E don't name the test.
ERROR_LINE = re.compile(r"^FAILED |^(?!E ).*[Ee]rror: ")


def check_out(directory):
    """Copies the repository, applies the defect of a scenario, and makes the copy the working directory."""
    os.chdir(shutil.copytree(IMAGE / "repository", directory / "repository"))
    if defect := os.environ.get("DEFECT"):
        subprocess.run(["patch", "-p1", "-i", IMAGE / "defects" / f"{defect}.patch"], check=True)


def install():
    """Installs the packages of the lock file. Returns their directory, and whether the cache had them."""
    digest = hashlib.sha256(sys.version.encode() + Path("requirements.lock").read_bytes()).hexdigest()
    packages = WORKSPACE / "cache" / digest[:16]
    is_cached = packages.exists()
    if not is_cached:
        packages.parent.mkdir(exist_ok=True)
        with tempfile.TemporaryDirectory(dir=packages.parent) as directory:
            pip = [sys.executable, "-m", "pip", "install", "--no-cache-dir", "--no-index", "--find-links=/wheels"]
            pip += ["--require-hashes", "--requirement=requirements.lock", f"--target={directory}/packages"]
            subprocess.run(pip, check=True, env=os.environ | {"TMPDIR": directory})
            try:
                Path(directory, "packages").rename(packages)
            except OSError:
                # Another run can install the same packages at the same time.
                if not packages.exists():
                    raise
    os.environ["PYTHONPATH"] = str(packages)
    return packages, is_cached


def write_snapshot(name, search_path):
    from importlib.metadata import distributions

    packages = list(distributions(path=search_path))
    snapshot = {
        "directory": os.getcwd(),
        "interpreter": {"path": sys.executable, "version": sys.version},
        "variables": {name: "[masked]" if SECRET_NAME.search(name) else value for name, value in os.environ.items()},
        "disk": {path: shutil.disk_usage(path)._asdict() for path in (str(WORKSPACE), tempfile.gettempdir())},
        "memory": dict(re.findall(r"(Mem\w+): +(.*)", Path("/proc/meminfo").read_text())),
        "packages": {package.name: package.version for package in packages},
        "testPlugins": sorted(package.name for package in packages if package.entry_points.select(group="pytest11")),
    }
    (ARTIFACTS / name).write_text(json.dumps(snapshot, indent=2, sort_keys=True))


def environment():
    """Starts an iteration, and records the environment before and after the installation."""
    HOME.mkdir(parents=True, exist_ok=True)
    check_out(ITERATION / STEP)
    write_snapshot("before.json", sys.path)
    start = time.monotonic()
    packages, is_cached = install()
    seconds = round(time.monotonic() - start, 3)
    write_snapshot("after.json", [str(packages), *sys.path])
    free = shutil.disk_usage(WORKSPACE).free // 10**6
    return {"cacheHit": is_cached, "installSeconds": seconds, "freeDiskMegabytes": free}


def execute(command):
    """Runs a command and copies its output to the log. Returns the exit code, and the line that explains a failure."""
    print(f"command: {shlex.join(command)}\ndirectory: {os.getcwd()}\ntimeout: {os.environ['TIMEOUT']}")
    # The end of a pipe would also wait for processes that the command leaves behind, so the output goes to a file.
    with open("../output", "wb") as writer, open("../output", errors="replace") as reader:
        child = subprocess.Popen(command, stdout=writer, stderr=writer, start_new_session=True)
        # At the timeout, SIGABRT makes each Python process print the line in which it hangs.
        signal.signal(signal.SIGTERM, lambda *_: os.kill(child.pid, signal.SIGABRT))
        while child.returncode is None:
            with contextlib.suppress(subprocess.TimeoutExpired):
                child.wait(0.5)
            shutil.copyfileobj(reader, sys.stdout)
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        # The other processes of the command print their stack afterwards, because simultaneous stacks would be mixed.
        if child.returncode == -signal.SIGABRT:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGABRT)
        deadline = time.monotonic() + 3
        while other_processes() and time.monotonic() < deadline:
            time.sleep(0.1)
        shutil.copyfileobj(reader, sys.stdout)
        reader.seek(0)
        cause = next(filter(ERROR_LINE.search, reader), "see the log")
    return child.returncode if child.returncode >= 0 else 128 - child.returncode, cause.strip()


def other_processes():
    """Returns the command lines of the other processes in this container."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if int(process.name) != os.getpid() and (command := (process / "cmdline").read_text(errors="replace")):
                found.append(command.replace("\0", " ").strip())
    return found


def section(*arguments):
    """Runs the interpreter with these arguments in a separate checkout."""
    # `kubectl soak reproduce` runs a section alone. No other step would delete its files from the volume.
    directory, home = (ITERATION / STEP, HOME) if ITERATION.exists() else (Path(tempfile.mkdtemp()), tempfile.mkdtemp())
    check_out(directory)
    install()
    counts = directory / "counts.json"
    counts.write_text("{}")
    os.environ.update(HOME=str(home), COUNTS_FILE=str(counts), PYTHONFAULTHANDLER="1")
    start = time.monotonic()
    code, cause = execute([sys.executable, *arguments])
    print(f"exit code: {code}")
    outputs = {"ok": code == 0, "seconds": round(time.monotonic() - start, 3), "exitCode": code}
    outputs |= json.loads(counts.read_text()) | ({"message": cause} if code else {})
    (directory / "result.json").write_text(json.dumps(outputs | {"processes": other_processes()}))
    return outputs


def read_results():
    return {path.parent.name: json.loads(path.read_text() or "{}") for path in ITERATION.glob("*/result.json")}


def summary(*sections):
    """Collects the results of the sections. A section without a result counts as failed."""
    results = dict.fromkeys(sections, {}) | read_results()
    failed = [name for name, result in results.items() if not result.get("ok")]
    content = {"iteration": int(os.environ["ITERATION"]), "failed": failed, "sections": results}
    (ARTIFACTS / "summary.json").write_text(json.dumps(content, indent=2))
    return {"failedSections": len(failed)} | ({"message": f"failed sections: {', '.join(failed)}"} if failed else {})


def clean():
    """Deletes the directory of the iteration, and fails if anything else of the iteration is left."""
    processes = [process for result in read_results().values() for process in result.get("processes", [])]
    shutil.rmtree(ITERATION, ignore_errors=True)
    files = [path for path in RUN.rglob("*") if path not in (HOME, JOURNAL)]
    size = sum(path.lstat().st_size for path in files)
    # Otherwise, one leftover would also fail all later iterations.
    shutil.rmtree(HOME, ignore_errors=True)
    names = [f"file {path.relative_to(RUN)}" for path in files] + [f"process {command}" for command in processes]
    outputs = {"leftoverFiles": len(files), "leftoverProcesses": len(processes), "leftoverBytes": size}
    return outputs | ({"message": f"left behind: {', '.join(names)}"} if names else {})


def finish():
    """Deletes the directory of the run. Returns how many steps have started according to the pods themselves."""
    steps = JOURNAL.read_text().splitlines() if JOURNAL.exists() else []
    if RUN.exists():
        shutil.rmtree(RUN)
    return {"startedSteps": len(steps), "repeatedSteps": len(steps) - len(set(steps))}


def serve(*arguments):
    """Replaces this process with the service of the repository."""
    check_out(Path(tempfile.mkdtemp()))
    os.execv(sys.executable, [sys.executable, *arguments])


def main(name, *arguments):
    if os.environ.get("SOAK_CYCLE", "0") != "0" and RUN.exists():
        # On a full volume, the step must still run, because it can be the one that frees the space.
        with contextlib.suppress(OSError), JOURNAL.open("a") as journal:
            journal.write(f"{os.environ['SOAK_CYCLE']} {STEP}\n")
    commands = {command.__name__: command for command in (environment, section, summary, clean, finish, serve)}
    outputs = commands[name](*arguments)
    if "message" in outputs:
        print(outputs["message"])
        outputs["message"] = outputs["message"][:300]
    Path("/dev/termination-log").write_text(json.dumps(outputs))
    return outputs.get("exitCode", int("message" in outputs))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
