"""The log of a run, and its verdict, which any thread can give."""
import threading
import time

WAIT_S = 180  # Enough for a whole copy of the volume on a busy machine.

_started = time.monotonic()
_lock = threading.Lock()
_verdicts = []


class Failure(Exception):
    """Shoal broke one of its promises."""


def log(text):
    with _lock:
        print(f'{time.strftime("%T", time.gmtime())} {time.monotonic() - _started:7.1f} {text}', flush=True)


def detail(text):
    for line in text.strip().splitlines():
        log(f'      {line}')


def report(text):
    """Records a failure from a background thread. The driver raises it at its next pause."""
    _verdicts.append(text)


def _report_exception(thread):
    """An oracle whose thread has died must not let the run pass."""
    if thread.exc_type is not Failure:
        threading.__excepthook__(thread)
    report(f'a thread of the test failed: {thread.exc_value!r}')


threading.excepthook = _report_exception


def pause(seconds):
    time.sleep(seconds)
    if _verdicts:
        raise Failure(_verdicts[0])


def wait(seconds, condition, interval_max_s=0.5):
    """Returns true as soon as the condition holds, or false after that many seconds."""
    deadline = time.monotonic() + seconds
    interval = 0.05
    while not condition():
        if time.monotonic() > deadline:
            return False
        pause(interval)
        interval = min(interval * 1.5, interval_max_s)
    return True


def expect(what, condition, seconds=WAIT_S, interval_max_s=0.5):
    if not wait(seconds, condition, interval_max_s):
        raise Failure(f'not within {seconds} s: {what}')
