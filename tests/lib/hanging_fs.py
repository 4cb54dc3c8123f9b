"""Mounts a FUSE file system in which every name is an empty directory, and which hangs on demand.

    hanging_fs.py DIRECTORY FLAG

Once the file FLAG exists, requests are read but get no response. Not even SIGKILL ends their callers until this process exits.
"""
import errno
import os
import struct
import subprocess
import sys

LOOKUP, FORGET, GETATTR, INIT, INTERRUPT, BATCH_FORGET = 1, 2, 3, 26, 36, 42


def attributes(inode):
    return struct.pack('<Q52xII20x', inode, 0o40777, 2)


def main(directory, flag):
    if not os.path.exists('/dev/fuse'):
        os.mknod('/dev/fuse', 0o20600, os.makedev(10, 229))
    os.makedirs(directory, exist_ok=True)
    fd = os.open('/dev/fuse', os.O_RDWR)
    options = f'fd={fd},rootmode=40000,user_id=0,group_id=0,allow_other'
    subprocess.run(['mount', '-nic', '-t', 'fuse', '-o', options, 'nas', directory], pass_fds=[fd], check=True)
    inodes = {}
    while True:
        request = os.read(fd, 1 << 20)
        opcode, unique, inode = struct.unpack_from('<4xIQQ', request)
        if opcode in (FORGET, INTERRUPT, BATCH_FORGET) or os.path.exists(flag):
            continue
        if opcode == LOOKUP:
            inode = inodes.setdefault((inode, request[40:]), len(inodes) + 2)
        body = {INIT: struct.pack('<II12xI', 7, 22, 4096), GETATTR: bytes(16) + attributes(inode),
                LOOKUP: struct.pack('<Q32x', inode) + attributes(inode)}.get(opcode, b'')
        os.write(fd, struct.pack('<IiQ', 16 + len(body), 0 if body else -errno.ENOSYS, unique) + body)


main(*sys.argv[1:])
