"""A client of NFS 4 through libnfs. It caches nothing, so it shows what the server answers."""
import ctypes
import os
from ctypes import byref, c_uint64, c_void_p

LIBRARY = ctypes.CDLL('libnfs.so.13')
LIBRARY.nfs_init_context.restype = c_void_p
LIBRARY.nfs_get_error.restype = ctypes.c_char_p
TRY_LOCK, UNLOCK = 1, 2


class NfsClient:
    def __init__(self, uid: int, export: str = '/shared') -> None:
        self.context = c_void_p(LIBRARY.nfs_init_context())
        LIBRARY.nfs_set_version(self.context, 4)
        LIBRARY.nfs_set_uid(self.context, uid)
        LIBRARY.nfs_set_timeout(self.context, 200_000)
        LIBRARY.nfs4_set_client_name(self.context, os.urandom(8).hex().encode())
        self.call('mount', b'127.0.0.1', export.encode())

    def call(self, name: str, *arguments) -> int:
        result = getattr(LIBRARY, 'nfs_' + name)(self.context, *arguments)
        if result < 0:
            raise OSError(-result, f'{name}: {LIBRARY.nfs_get_error(self.context)}')
        return result

    def open(self, path: str, flags: int = os.O_RDONLY) -> c_void_p:
        file = c_void_p()
        self.call('open2', path.encode(), flags, 0o644, byref(file))
        return file

    def read(self, file: c_void_p) -> bytes:
        buffer = ctypes.create_string_buffer(1 << 16)
        length = self.call('pread', file, c_uint64(0), c_uint64(len(buffer)), buffer)
        return buffer.raw[:length]

    def write(self, file: c_void_p, data: bytes, offset: int = 0) -> None:
        assert self.call('pwrite', file, c_uint64(offset), c_uint64(len(data)), data) == len(data)
        self.call('fsync', file)

    def size(self, file: str | c_void_p) -> int:
        fields = (c_uint64 * 20)()
        self.call(*(('stat64', file.encode()) if isinstance(file, str) else ('fstat64', file)), fields)
        return fields[7]

    def lock(self, file: c_void_p, operation: int = TRY_LOCK) -> None:
        """Locks or unlocks the first byte."""
        self.call('lseek', file, c_uint64(0), os.SEEK_SET, byref(c_uint64()))
        self.call('lockf', file, operation, c_uint64(1))
