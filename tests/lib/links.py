"""Network links in user space, for kernels without netem or WireGuard. Runs until it is killed.

    links.py delay MILLISECONDS NAME NAME     two TAP devices, joined by a cable with this one-way delay
    links.py overlay NAME PEER PEER_INSIDE    a TUN device that, like Tailscale, carries only the peer's own address
"""
import collections
import fcntl
import os
import select
import socket
import struct
import sys
import time

TUNSETIFF, IFF_TUN, IFF_TAP, IFF_NO_PI = 0x400454CA, 1, 2, 0x1000
OVERLAY_PORT = 41641
PACKET_BYTES_MAX = 2048


def open_device(name, kind):
    fd = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH22x", name.encode(), kind | IFF_NO_PI))
    return fd


def try_to(send, *arguments):
    try:
        send(*arguments)
    except OSError:  # The device is still down.
        pass


def delay(milliseconds, *names):
    one, other = (open_device(name, IFF_TAP) for name in names)
    queue = collections.deque()
    while True:
        wait_s = max(0, queue[0][0] - time.monotonic()) if queue else None
        for fd in select.select([one, other], [], [], wait_s)[0]:
            due = time.monotonic() + int(milliseconds) / 1000
            queue.append((due, other if fd == one else one, os.read(fd, PACKET_BYTES_MAX)))
        while queue and queue[0][0] <= time.monotonic():
            try_to(os.write, *queue.popleft()[1:])


def overlay(name, peer, peer_inside):
    device, allowed = open_device(name, IFF_TUN), socket.inet_aton(peer_inside)
    udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp.bind(("", OVERLAY_PORT))
    while True:
        for ready in select.select([device, udp], [], [])[0]:
            if ready is udp:
                if (packet := udp.recv(PACKET_BYTES_MAX))[12:16] == allowed:
                    try_to(os.write, device, packet)
            elif (packet := os.read(device, PACKET_BYTES_MAX))[16:20] == allowed:
                try_to(udp.sendto, packet, (peer, OVERLAY_PORT))


{"delay": delay, "overlay": overlay}[sys.argv[1]](*sys.argv[2:])
