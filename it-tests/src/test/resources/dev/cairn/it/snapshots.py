"""Changes files at random through two mounts, makes and deletes snapshots, and compares every snapshot with a model.

usage: snapshots.py MOUNT_A MOUNT_B SEED STEPS
"""
import ctypes
import fcntl
import os
import random
import struct
import sys

mounts, dice, steps = sys.argv[1:3], random.Random(int(sys.argv[3])), int(sys.argv[4])
libc = ctypes.CDLL(None, use_errno=True)
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 1, 2, 16
CREATE, DELETE = 1, 2


def order(kind, name):
    """AdminRequest.change_snapshots, as `cairn snapshot` sends it; a JVM for each would take minutes."""
    def field(tag, body):
        return tag + bytes([len(body)]) + body
    request = b"\x08\x01" + field(b"\xca\x07", field(bytes([kind << 3 | 2]), field(b"\x0a", name.encode())))
    fd = os.open(dice.choice(mounts), os.O_RDONLY)
    fcntl.ioctl(fd, 0xE000CA08, bytearray((struct.pack(">I", len(request)) + request).ljust(8192, b"\0")))
    os.close(fd)


def change(files):
    name = f"f{dice.randrange(5)}"
    path, old = f"{dice.choice(mounts)}/{name}", files.get(name, b"")
    at = dice.choice([len(old), dice.randrange(60_000), dice.randrange(14) * 4096])
    count = dice.choice([dice.randrange(1, 200), dice.randrange(1, 20_000), 8192])
    kind = dice.choice(["write"] * 4 + ["truncate", "truncate", "zero", "punch", "allocate", "unlink"])
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    new = dice.randbytes(count) if kind == "write" else bytes(count)
    overlaid = old[:at].ljust(at, b"\0") + new + old[at + count:]
    if kind == "write":
        assert os.pwrite(fd, new, at) == count
        files[name] = overlaid
    elif kind == "truncate":
        os.ftruncate(fd, at)
        files[name] = old[:at].ljust(at, b"\0")
    elif kind == "unlink":
        os.unlink(path)
        files.pop(name, None)
    else:
        mode, files[name] = {"zero": (ZERO_RANGE, overlaid), "punch": (PUNCH_HOLE | KEEP_SIZE, overlaid[:len(old)]),
                             "allocate": (0, old.ljust(at + count, b"\0"))}[kind]
        assert libc.fallocate(fd, mode, ctypes.c_long(at), ctypes.c_long(count)) == 0, os.strerror(ctypes.get_errno())
    os.close(fd)


def compare(name):
    """A snapshot is first read just before its end, so no page cache can hide a block that was overwritten."""
    top = f"{dice.choice(mounts)}/.snapshots"
    assert sorted(os.listdir(top)) == sorted(snapshots), os.listdir(top)
    files = snapshots[name]
    assert sorted(os.listdir(f"{top}/{name}")) == sorted(files), name
    for file, contents in files.items():
        with open(f"{top}/{name}/{file}", "rb") as found:
            assert found.read() == contents, f"{name}/{file} differs"


def compare_and_delete_half():
    """The deletion of a snapshot that has just been read waits for its lease, so several share that wait."""
    names = dice.sample(sorted(snapshots), (len(snapshots) + 1) // 2)
    for name in names:
        compare(name)
    for name in names:
        order(DELETE, name)
        del snapshots[name]


live, snapshots = {}, {}
for step in range(steps):
    change(live)
    if dice.randrange(4) == 0:
        order(CREATE, f"s{step}")
        snapshots[f"s{step}"] = dict(live)
    if snapshots and dice.randrange(50) == 0:
        compare_and_delete_half()
while snapshots:
    compare_and_delete_half()
for name in live:
    os.unlink(f"{mounts[0]}/{name}")
