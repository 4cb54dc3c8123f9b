"""No flood of requests may displace bank's records from the audit log."""

import pathlib
import time

from client import Client, Violation, wait_for
from victim import BANK

BUDGET_BYTES = 10 << 20  # As in tests/release/noninterference.
PADDING = '"' * 2000  # A record has to escape each of them.


def records_count(text):
    try:
        return sum(path.read_bytes().count(text.encode()) for path in pathlib.Path("/var/log/shoal-audit").iterdir())
    except FileNotFoundError:  # The files are being rotated.
        return -1


def check_flood(attacker, victim, number):
    """Both arguments are clients."""
    for path in f"{BANK}/secrets/vault", "/api/v1/secrets":  # One is allowed, and one is denied.
        victim.request("GET", f"{path}?evidence={number}")
    for client, path, size in ((attacker, "/api/v1/namespaces/shop/secrets/none", BUDGET_BYTES),
                               (attacker, "/shoal/v1/logs", BUDGET_BYTES // 4), (Client("wrong"), "/api", BUDGET_BYTES // 4)):
        for _ in range(size // (2 * len(PADDING))):
            while client.request("GET", f"{path}?flood={PADDING}")[0] == 429:
                time.sleep(client.retry_s)
    wait_for("bank's audit records", lambda: records_count(f'?evidence={number}"') == 2, limit_s=10)
    if records_count("?flood=") * 2 * len(PADDING) > BUDGET_BYTES:
        raise Violation("the audit log exceeds its budget")
