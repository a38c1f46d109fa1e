"""automount.py LAUNCHER: plays systemd's part for x-systemd.automount, in the guest of old-kernel.sh. See OldKernelTest."""
import fcntl
import json
import os
import signal
import struct
import subprocess
import sys
from pathlib import Path

AUTOFS_IOC_READY = 0x9360
LAUNCHER = Path(sys.argv[1])


def run(*words: object) -> str:
    return subprocess.run([str(word) for word in words], check=True, close_fds=False, stdout=subprocess.PIPE, text=True).stdout


os.environ.setdefault("CAIRN_JAR", str(LAUNCHER.parent / "node/target/cairn-node.jar"))
os.environ["CAIRN_HEAP"] = "384m -XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote"
os.setpgrp()
os.umask(0o077)
os.chdir("/run")
os.chmod(".", 0o755)
os.mkdir("client")
run("insmod", f"/usr/lib/uml/modules/{os.uname().release}/kernel/fs/autofs/autofs4.ko")
run("truncate", "-s", "256M", "disk")
run(LAUNCHER, "up", "--state", "state", "--listen", "127.0.0.1", "--device", "disk", "member")
Path("member/file").write_text("contents")
Path("key").write_text(run(LAUNCHER, "client", "add", "--read-only", "laptop", "member"))
# A second start would take the guest a minute.
member = json.loads(Path("state/running.json").read_text())["pid"]
os.kill(member, signal.SIGSTOP)

requests, kernel_end = os.pipe()
os.set_inheritable(kernel_end, True)
run("mount", "-i", "-t", "autofs", "-o", f"fd={kernel_end},pgrp={os.getpgrp()},minproto=5,maxproto=5,direct", "systemd-1", "client")
control = os.open("client", os.O_RDONLY)
program = subprocess.Popen(["cat", "client/file"], stdout=subprocess.PIPE, text=True, start_new_session=True)
token = struct.unpack_from("iiI", os.read(requests, 512))[2]

mount = subprocess.Popen([LAUNCHER, "mount", "-o", "ro,secret=key,state=client-state,_netdev,retry=9", "127.0.0.1:/", "/run/client"],
                         stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
assert any("waiting for the cluster" in line for line in mount.stderr), "the command has ended without its cluster"
os.kill(member, signal.SIGCONT)
said = mount.communicate()[1]
assert mount.returncode == 0, said
fcntl.ioctl(control, AUTOFS_IOC_READY, token)
assert program.communicate()[0] == "contents"

run(LAUNCHER, "umount", "/run/client")
left = [line.split()[2] for line in Path("/proc/mounts").read_text().splitlines() if " /run/client " in line]
assert left == ["autofs"], left
