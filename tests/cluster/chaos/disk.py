"""A node's data disk: ext4 on a loop device, whose image is in memory."""
import fcntl
import os
import struct
import subprocess

SIZE = '1g'
EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH = 0x8004587d, 2


class Disk:
    def __init__(self, directory, mount_point):
        self.image, self.mount_point = directory / 'image', mount_point
        self.has_failed = False
        subprocess.run(['mount', '--mkdir', '-t', 'tmpfs', 'disk', directory], check=True)
        subprocess.run(['mkfs.ext4', '-q', '-m', '0', self.image, SIZE], check=True, stdout=subprocess.DEVNULL)
        self._mount()
        mount_point.chmod(0o700)

    def _mount(self):
        subprocess.run(['mount', '--mkdir', '-t', 'ext4', '-o', 'loop,nobarrier', self.image, self.mount_point], check=True)

    def fail(self):
        """Discards what is not synced. Every later operation returns EIO."""
        if not self.mount_point.is_mount():
            raise RuntimeError(f'{self.mount_point} is on a disk of the host')
        fd = os.open(self.mount_point, os.O_RDONLY)
        fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack('I', EXT4_GOING_FLAGS_NOLOGFLUSH))
        os.close(fd)
        self.has_failed = True

    def reconnect(self):
        """Makes a failed disk work again. Its node must be off."""
        subprocess.run(['umount', '--lazy', '--no-canonicalize', self.mount_point], check=True)
        # The kernel may not have released the failed file system yet, and would reuse it for the same file.
        copy = self.image.with_suffix('.copy')
        subprocess.run(['cp', self.image, copy], check=True)
        copy.replace(self.image)
        self._mount()
        self.has_failed = False
