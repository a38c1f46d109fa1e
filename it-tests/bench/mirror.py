#!/usr/bin/env python3
"""Measures `cairn mirror pull` beside `rsync -aHAX`, between two volumes of `cairn up` and through one sshd on loopback.

Both copy a snapshot, and end with durable files. They take turns, and the times are medians of whole commands. Run it as root.
The case `compare` measures `cairn compare` beside `diff -r`, between the host's file system and a volume. It drops the machine's caches.
"""
import argparse, contextlib, json, os, pathlib, shutil, signal, socket, statistics, subprocess, tempfile, time
from collections.abc import Callable

ROOT = pathlib.Path(__file__).resolve().parents[2]
LAUNCHER = str(ROOT / 'cairn')
CHANGES = 100


def run(*words: object) -> str:
    return subprocess.run([str(word) for word in words], check=True, stdout=subprocess.PIPE, text=True).stdout


def write(path: pathlib.Path, mib: int) -> None:
    block = os.urandom(1 << 20)
    with open(path, 'wb') as file:
        for _ in range(mib):
            file.write(block)


def machine_cpu_seconds() -> float:
    user, nice, system, _idle, _waiting, irq, softirq = map(int, pathlib.Path('/proc/stat').read_text().split()[1:8])
    return (user + nice + system + irq + softirq) / os.sysconf('SC_CLK_TCK')


class Sites:
    def __init__(self, stack: contextlib.ExitStack, rounds: int) -> None:
        work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.rounds, self.target, self.tree, self.ssh = rounds, work / 'target', work / 'source', f'ssh -F {work}/config'
        self.source = self.tree
        for mount in self.source, self.target:
            run(LAUNCHER, 'up', '--state', f'{mount}-state', '--meta-size', '16G', '--data-size', '32G', mount)
            stack.callback(run, LAUNCHER, 'down', '--lazy', '--state', f'{mount}-state')
        with socket.create_server(('127.0.0.1', 0)) as probe:
            port = probe.getsockname()[1]
        serve = f'CAIRN_JAVA={run(LAUNCHER, "java-home").strip()} {ROOT}/$SSH_ORIGINAL_COMMAND'
        sshd = subprocess.Popen(['bash', ROOT / 'it-tests/src/test/resources/dev/cairn/it/sshd.sh', work, str(port), serve])
        stack.callback(sshd.terminate)
        while not (work / 'pid').exists():
            assert sshd.poll() is None
            time.sleep(0.1)

    def begin(self, name: str) -> pathlib.Path:
        self.tree = self.source / name
        self.tree.mkdir()
        return self.tree

    def pull(self, name: str) -> dict:
        return json.loads(run(LAUNCHER, 'mirror', 'pull', '--json', '--name', name, '--keep-last', 3, '--keep-daily', 0,
                              '-e', self.ssh, f'source:{self.tree}', self.target / name))

    def rsync(self, snapshot: str, name: str, *options: str) -> None:
        run('rsync', '-aHAX', *options, '-e', self.ssh, f'shell:{self.source}/.snapshots/{snapshot}/{self.tree.name}/', self.target / name)
        run('sync', self.target)

    def race(self, title: str, prepare: Callable[[str], dict[str, Callable]]) -> None:
        seconds = {'pull': [], 'rsync': []}
        for nr in range(self.rounds):
            name = f'{self.tree.name}{nr}'
            jobs = prepare(name)
            run(LAUNCHER, 'snapshot', 'create', name, self.source)
            for tool in sorted(jobs, reverse=nr % 2 == 1):
                began = time.monotonic()
                jobs[tool]()
                seconds[tool].append(round(time.monotonic() - began, 1))
        speed = statistics.median(seconds['rsync']) / statistics.median(seconds['pull'])
        print(f"{title}: {speed:.2f} of rsync's speed; seconds {seconds}; load {os.getloadavg()[0]:.0f}", flush=True)

    def first_pulls(self, title: str) -> None:
        self.race(title, lambda name: {'pull': lambda: self.pull(name), 'rsync': lambda: self.rsync(name, name + '-rsync')})


def large(sites: Sites, options: argparse.Namespace) -> None:
    tree = sites.begin('large')
    for nr in range(4):
        write(tree / str(nr), options.large_mib // 4)
    sites.first_pulls(f'a first pull of {options.large_mib} MiB')


def include(sites: Sites, _: argparse.Namespace) -> None:
    tree = shutil.copytree('/usr/include', sites.begin('include'), symlinks=True, dirs_exist_ok=True)
    sites.first_pulls(f'a first pull of /usr/include, {len(run("find", tree).splitlines())} names')


def compare(sites: Sites, options: argparse.Namespace) -> None:
    original, copy = sites.source.with_name('small'), sites.begin('small')
    for nr in range(options.small_files):
        if nr % 1000 == 0:
            (original / str(nr // 1000)).mkdir(parents=True)
        (original / f'{nr // 1000}/{nr}').write_bytes(os.urandom(4096))
    run('cp', '-aT', original, copy)
    run('sync', original, copy)
    commands = {'compare': [LAUNCHER, 'compare'], 'diff': ['diff', '-r']}
    seconds, cpu = {tool: [] for tool in commands}, {tool: [] for tool in commands}
    for nr in range(sites.rounds):
        for tool in sorted(commands, reverse=nr % 2 == 1):
            os.sync()
            pathlib.Path('/proc/sys/vm/drop_caches').write_text('3')
            began, cpu_before = time.monotonic(), machine_cpu_seconds()
            run(*commands[tool], original, copy)
            seconds[tool].append(round(time.monotonic() - began, 1))
            cpu[tool].append(round(machine_cpu_seconds() - cpu_before, 1))
    speed = statistics.median(seconds['diff']) / statistics.median(seconds['compare'])
    print(f"compare of {options.small_files} files: {speed:.2f} of diff's speed; seconds {seconds}; CPU seconds {cpu}", flush=True)


def changes(sites: Sites, options: argparse.Namespace) -> None:
    tree = sites.begin('changes')
    for nr in range(options.files):
        if nr % 1000 == 0:
            (tree / str(nr // 1000)).mkdir()
        os.mknod(f'{tree}/{nr // 1000}/{nr}')
    sites.pull('changes')

    def prepare(name: str) -> dict[str, Callable]:
        for nr in range(0, options.files, options.files // CHANGES):
            (tree / f'{nr // 1000}/{nr}').write_text(name)
        # A dry run against the mirror saves a second copy, and favours rsync.
        return {'pull': lambda: sites.pull('changes'), 'rsync': lambda: sites.rsync(name, 'changes', '--dry-run')}
    sites.race(f'{CHANGES} changes among {options.files} files', prepare)


def traffic(sites: Sites, options: argparse.Namespace) -> None:
    def report(title: str) -> None:
        pulled = sites.pull('traffic')
        print(f'{title}: {pulled["received_bytes"] + pulled["sent_bytes"]} bytes in both directions', flush=True)
    tree = sites.begin('traffic')
    (tree / 'folder').mkdir()
    write(tree / 'folder/image', options.image_mib)
    for nr in range(100):
        write(tree / f'folder/{nr}', 1)
    sites.pull('traffic')
    (tree / 'folder').rename(tree / 'renamed')
    report(f'a renamed folder of {options.image_mib + 100} MiB')
    with open(tree / 'renamed/image', 'r+b') as file:
        os.pwrite(file.fileno(), os.urandom(4096), options.image_mib << 19)
    report(f'4 KiB changed in {options.image_mib} MiB')


def main() -> None:
    cases = {case.__name__: case for case in (large, include, compare, changes, traffic)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('cases', nargs='*', default=list(cases), help=', '.join(cases))
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('--large-mib', type=int, default=2048)
    parser.add_argument('--image-mib', type=int, default=4096)
    parser.add_argument('--files', type=int, default=1_000_000)
    parser.add_argument('--small-files', type=int, default=100_000)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.ExitStack() as stack:
        sites = Sites(stack, options.rounds)
        for name in options.cases:
            cases[name](sites, options)


if __name__ == '__main__':
    main()
