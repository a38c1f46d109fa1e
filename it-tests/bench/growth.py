"""One column of growth.sh, which runs it in the directory with the mounts m0... (machines) and c0... (clients)."""
import json
import os
import re
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

NAME, MACHINES, CLIENTS = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
CAIRN, NET, WINDOW = os.environ["CAIRN"], os.environ["NET"], int(os.environ["WINDOW"])
Sockets = dict[str, dict[str, str]]


def shell(command: str) -> str:
    return subprocess.check_output(["sh", "-ec", command], text=True, timeout=300)


def pid(node: str) -> int:
    return json.loads(Path(f"state-{node}/running.json").read_text())["pid"]


def scrape(node: str) -> str:
    nr = int(node[1:])
    address = f"{NET}.{nr + 1}:9477" if node[0] == "m" else f"{NET}.200:{9500 + nr}"
    return urllib.request.urlopen(f"http://{address}/metrics", timeout=60).read().decode()


def metric(node: str, key: str) -> float:
    return sum(float(value) for value in re.findall(rf"^{key}(?:{{.*}})? ([\d.E-]+)$", scrape(node), re.M))


def process_status(node: str, key: str) -> int:
    return int(re.findall(rf"{key}:\s+(\d+)", Path(f"/proc/{pid(node)}/status").read_text())[0])


def cpu_ms(node: str) -> int:
    return 10 * sum(map(int, Path(f"/proc/{pid(node)}/stat").read_text().rsplit(")")[-1].split()[11:13]))


def sockets(node: str) -> Sockets:
    owner = f"pid={pid(node)},"
    return {" ".join(line.split()[3:5]): dict(re.findall(r"(\w+):(\d+)", line))
            for line in shell("ss -HOtinp").splitlines() if owner in line}


def row(what: str, value: float) -> None:
    print(f"{NAME}\t{what}\t{value:.{0 if value >= 20 or value == int(value) else 1}f}", flush=True)


def fsync(path: str, size: int) -> None:
    with open(path, "ab", 0) as file:
        file.write(os.urandom(size))
        os.fsync(file.fileno())


def requests(job: Callable[[], object]) -> tuple[float, float]:
    """Returns the requests that the server has got during the job, and the seconds."""
    before, began = metric(server, "cairn_server_requests"), time.time()
    job()
    time.sleep(1)
    return metric(server, "cairn_server_requests") - before, time.time() - began


def traffic(title: str, each_second: Callable[[], None]) -> None:
    nodes = [server, last] + clients[:1]
    before, cpu, began = {node: sockets(node) for node in nodes}, {node: cpu_ms(node) for node in nodes}, time.time()
    for _ in range(WINDOW):
        each_second()
        time.sleep(1)
    after, seconds = {node: sockets(node) for node in nodes}, time.time() - began

    def rate(node: str, key: str) -> float:
        return sum(int(now.get(key, 0)) - int(before[node].get(ends, {}).get(key, 0)) for ends, now in after[node].items()) / seconds

    row(f"{title}: kB/s out of the server's machine", rate(server, "bytes_sent") / 1000)
    row(f"{title}: packets/s out of it", rate(server, "data_segs_out"))
    row(f"{title}: kB/s into the last machine", rate(last, "bytes_received") / 1000)
    if clients:
        row(f"{title}: kB/s of an idle client, both ways", (rate("c0", "bytes_sent") + rate("c0", "bytes_received")) / 1000 / CLIENTS)
    row(f"{title}: CPU ms/s, server", (cpu_ms(server) - cpu[server]) / seconds)
    row(f"{title}: CPU ms/s, last machine", (cpu_ms(last) - cpu[last]) / seconds)


def rates(title: str, each_second: Callable[[], None]) -> float:
    count, seconds = requests(lambda: traffic(title, each_second))
    row(f"{title}: requests/s", count / seconds)
    return count / seconds


def extra_requests(command: str) -> float:
    count, seconds = requests(lambda: shell(command))
    return max(0, count - idle * seconds)


def create_files(folder: int) -> float:
    began, count = time.time(), 0
    while time.time() - began < WINDOW:
        os.mknod(str(count), dir_fd=folder)
        count += 1
    os.fsync(folder)
    os.close(folder)
    return count / (time.time() - began)


def summed_rate(writers: list[str]) -> float:
    folders = [f"{node}/{NAME}/{os.urandom(8).hex()}" for node in writers]
    for folder in folders:
        os.mkdir(folder)
    with ThreadPoolExecutor(len(writers)) as threads:
        return sum(threads.map(create_files, [os.open(folder, os.O_RDONLY) for folder in folders]))


def await_planner() -> float:
    """Returns the number of chunks."""
    chunks = 0.0
    for _ in range(30):
        before, chunks = chunks, metric("m0", "cairn_chunk_map_entries")
        if before == chunks and not metric("m0", "cairn_repair_left_bytes"):
            break
        time.sleep(4)
    return chunks


machines, clients = [f"m{nr}" for nr in range(MACHINES)], [f"c{nr}" for nr in range(CLIENTS)]
row("disks", len(list(Path().glob("disk*"))))
row("chunks", await_planner())
row("load of this computer", os.getloadavg()[0])
server = max(machines, key=lambda node: metric(node, "cairn_server_requests"))
last = max(set(machines) - {server}, default=server)
idle = rates("idle", lambda: None)
top = f"m0/{NAME}"
os.mkdir(top)
rates("one fsync a second", lambda: fsync(f"{top}/log", 4096))
shell(f"cd {top}; mkdir $(seq 100); for d in $(seq 100); do : >$d/f; done; sync .")
row("requests for a first append to an old file", extra_requests(f"cd {last}/{NAME}; for d in $(seq 100); do echo >>$d/f; done") / 100)
row("requests for a snapshot", extra_requests(f"{CAIRN} snapshot create s{MACHINES}-{CLIENTS} m0"))
fsync(f"{top}/stream", 128 << 20)
shell(f"cat {last}/{NAME}/stream >/dev/null")
for measured, who in (server, "server"), (last, "last machine"):
    row(f"threads, {who}", process_status(measured, "Threads"))
    row(f"sockets, {who}", len(sockets(measured)))
    row(f"RSS in MiB, {who}", process_status(measured, "VmRSS") / 1024)
row("series of one scrape", len(re.findall(r"^\w", scrape(last), re.M)))
row("lines of status", int(shell(f"{CAIRN} status m0 | wc -l")))
row("longest step of the server, ms", 1000 * metric(server, "cairn_server_step_longest_seconds"))
if clients:
    # The first round only warms the clients' JVM up.
    summed_rate(clients[:3])
    for number in 1, 3, 12, 24:
        if number <= CLIENTS:
            row(f"files/s of {number} writing clients together", summed_rate(clients[:number]))
    row("delayed calls of the clients", sum(metric(node, "cairn_operation_slowed_total") for node in clients))
