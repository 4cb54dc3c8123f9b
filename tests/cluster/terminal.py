"""Runs a command in a terminal and interacts with it: terminal.py COMMAND... <<STEPS

Each line is one step:
    wait TEXT     waits until the command prints TEXT, after the previous match
    say TEXT      types TEXT and presses Enter
    size R C      resizes the window
    vanish        disconnects the terminal without a clean shutdown
    end CODE      waits until the command exits with that status

Prints the command's output. If a step fails, names that step and exits with status 1.
"""
import fcntl
import os
import pty
import select
import signal
import struct
import sys
import termios
import time

PATIENCE_S = 30
seen = b""


def fail(why):
    sys.exit(f"{seen.decode(errors='replace')}\n{why}")


def read_more(fd, until):
    """Returns False if the command has exited."""
    global seen
    if not select.select([fd], [], [], max(0, until - time.monotonic()))[0]:
        return None
    try:
        data = os.read(fd, 65536)
    except OSError:
        data = b""
    seen += data
    return data != b""


def main():
    steps = sys.stdin.read().splitlines()
    pid, fd = pty.fork()
    if pid == 0:
        os.execvp(sys.argv[1], sys.argv[1:])
    at = 0
    for step in steps:
        word, _, text = step.partition(" ")
        until = time.monotonic() + PATIENCE_S
        if word == "say":
            os.write(fd, text.encode() + b"\n")
        elif word == "size":
            rows, columns = map(int, text.split())
            fcntl.ioctl(fd, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
            os.kill(pid, signal.SIGWINCH)
        elif word == "vanish":
            os.kill(pid, signal.SIGKILL)
            os.close(fd)
            os.waitpid(pid, 0)
        elif word == "wait":
            while seen.find(text.encode(), at) < 0:
                if not read_more(fd, until):
                    fail(f"waited in vain for {text!r}")
            at = seen.find(text.encode(), at) + len(text.encode())
        elif word == "end":
            while more := read_more(fd, until):
                pass
            if more is None:
                fail("it does not end")
            code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
            if code != int(text):
                fail(f"ended with {code}, not {text}")
    sys.stdout.write(seen.decode(errors="replace"))


main()
