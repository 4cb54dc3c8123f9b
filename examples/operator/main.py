"""An operator for Websites. Every replica serves the admission webhook, and the elected leader runs the controller."""
import logging
import os
import signal
import socket
import threading
import uuid

from kubernetes import client, config

import webhook
from controller import Controller
from election import Election


def main():
    logging.basicConfig(level=logging.INFO, format="%(levelname)s %(message)s")
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))  # Any step can be interrupted, so there is nothing to finish.
    configuration = client.Configuration()
    config.load_incluster_config(configuration)
    configuration.retries = False  # A retry could be sent after the leadership has ended.
    api = client.ApiClient(configuration)
    namespace = os.environ["NAMESPACE"]

    # A restarted container has the same host name, but must not continue the term of its predecessor.
    election = Election(api, namespace, "website-operator", f"{socket.gethostname()}_{uuid.uuid4().hex[:8]}")
    threading.Thread(target=election.run, daemon=True).start()
    threading.Thread(target=webhook.serve, daemon=True).start()
    Controller(api, election, namespace).run()


main()
