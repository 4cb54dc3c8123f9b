"""Leader election with a Lease, by the algorithm of client-go.

The Python client's own election uses a ConfigMap as its lock. That is unsafe on Shoal, where both sides of a partition
can update a ConfigMap. Only the side with a majority can update a Lease."""
import datetime
import logging
import time

from kubernetes import client

LEASE_S = 15  # How long the other candidates wait for a renewal.
LEADING_S = 10  # How long the leader acts without a renewal.
TIMEOUT_S = 4  # Less than the difference, so that the leader's last request ends before another candidate takes over.
RETRY_S = 2


class Election:
    def __init__(self, api, namespace, name, identity):
        self.leases = client.CoordinationV1Api(api)
        self.namespace, self.name, self.identity = namespace, name, identity
        self.seen_version, self.seen_at = None, 0
        self.term, self.leads_until = None, 0

    def is_leader(self):
        return time.monotonic() < self.leads_until

    def run(self):
        while True:
            try:
                self.acquire_or_renew()
            except Exception as error:  # Whatever has failed, the leadership expires by itself.
                logging.warning("election: %s", getattr(error, "reason", error))
            time.sleep(RETRY_S)

    def read(self):
        try:
            return self.leases.read_namespaced_lease(self.name, self.namespace, _request_timeout=TIMEOUT_S)
        except client.ApiException as error:
            if error.status != 404:
                raise
        unheld = {"metadata": {"name": self.name}, "spec": {"leaseDurationSeconds": LEASE_S, "leaseTransitions": 0}}
        return self.leases.create_namespaced_lease(self.namespace, unheld, _request_timeout=TIMEOUT_S)

    def acquire_or_renew(self):
        lease = self.read()
        started = time.monotonic()
        now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        # The Lease expires when this candidate has seen no change for long enough. No two clocks are compared.
        if lease.metadata.resource_version != self.seen_version:
            self.seen_version, self.seen_at = lease.metadata.resource_version, started
        if lease.spec.holder_identity != self.identity:
            if lease.spec.holder_identity and started < self.seen_at + LEASE_S:
                return
            lease.spec.holder_identity, lease.spec.acquire_time = self.identity, now
            lease.spec.lease_transitions = (lease.spec.lease_transitions or 0) + 1
        lease.spec.renew_time = now
        # The update carries the resourceVersion that was read, so it fails if another candidate was faster.
        self.leases.replace_namespaced_lease(self.name, self.namespace, lease, _request_timeout=TIMEOUT_S)
        self.term, self.leads_until = lease.spec.lease_transitions, started + LEADING_S
