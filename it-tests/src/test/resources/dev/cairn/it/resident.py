#!/usr/bin/env -S python3 -IS
"""Hands a command line to the JVM of the test (ResidentCommands), and to the launcher if that JVM declines it."""
import binascii, os, socket, sys

home: str = os.path.dirname(sys.argv[0])
with socket.socket(socket.AF_UNIX) as jvm:
    jvm.connect(home + '/socket')
    jvm.sendall('\0'.join([os.getcwd(), *sys.argv[1:]]).encode(errors='surrogateescape'))
    jvm.shutdown(socket.SHUT_WR)
    answer: bytes = jvm.makefile('rb').read()
if answer == b'declined':
    os.execv(home + '/launcher', sys.argv)
code, out, err = answer.split(b' ')
sys.stdout.buffer.write(binascii.a2b_base64(out))
sys.stderr.buffer.write(binascii.a2b_base64(err))
sys.exit(int(code))
