"""udp_echo.py [ADDRESS]: responds on UDP port 5353 with the host name, or prints the responses of ADDRESS to one socket."""
import socket
import sys
import time

link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
if len(sys.argv) == 1:
    link.bind(("", 5353))
    while True:
        link.sendto(socket.gethostname().encode(), link.recvfrom(99)[1])
link.settimeout(0.2)
while True:
    try:
        link.sendto(b"?", (sys.argv[1], 5353))
        print(link.recv(99).decode(), flush=True)
    except OSError:
        pass
    time.sleep(0.1)
