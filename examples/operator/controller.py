"""Gives each Website a ConfigMap, a Deployment and a Service, and lists it in a shared directory.

The controller does not act on individual events. Any event makes it compare what exists with what should exist, so a
new leader needs no state, and a missed event does no harm."""
import json
import logging
import threading
import time

from kubernetes import client, watch

from election import RETRY_S, TIMEOUT_S

GROUP, VERSION, PLURAL = "example.com", "v1", "websites"
FINALIZER = "example.com/directory"
LABEL = "example.com/website"
DIRECTORY = "directory"
RESYNC_S = 300
WATCH_S = 60


def children_of(site):
    """Returns the objects that a Website should have, by their plural."""
    name, spec = site["metadata"]["name"], site["spec"]
    labels = {LABEL: name}
    # Because of this reference, the cluster deletes the children with their Website.
    owner = {"apiVersion": site["apiVersion"], "kind": site["kind"], "name": name, "uid": site["metadata"]["uid"],
             "controller": True, "blockOwnerDeletion": True}
    metadata = {"name": name, "namespace": site["metadata"]["namespace"], "labels": labels, "ownerReferences": [owner]}
    pod = {"terminationGracePeriodSeconds": 1,
           "volumes": [{"name": "pages", "configMap": {"name": name}}],
           "containers": [{"name": "web", "image": "busybox:1",
                           "command": ["httpd", "-f", "-p", "8080", "-h", "/pages"],
                           "volumeMounts": [{"name": "pages", "mountPath": "/pages"}]}]}
    return {
        "configmaps": {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": spec["pages"]},
        "services": {"apiVersion": "v1", "kind": "Service", "metadata": metadata,
                     "spec": {"selector": labels, "ports": [{"port": 80, "targetPort": 8080}]}},
        "deployments": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata,
                        "spec": {"replicas": spec["replicas"], "selector": {"matchLabels": labels},
                                 "template": {"metadata": {"labels": labels}, "spec": pod}}},
    }


class Controller:
    def __init__(self, api, election, namespace):
        self.api, self.election, self.namespace = api, election, namespace
        self.core, self.apps, self.custom = client.CoreV1Api(api), client.AppsV1Api(api), client.CustomObjectsApi(api)
        self.changed = threading.Event()

    def run(self):
        self.start_watch(self.custom.list_cluster_custom_object, GROUP, VERSION, PLURAL)
        self.start_watch(self.core.list_namespaced_config_map, self.namespace, field_selector=f"metadata.name={DIRECTORY}")
        for lister in (self.core.list_config_map_for_all_namespaces, self.core.list_service_for_all_namespaces,
                       self.apps.list_deployment_for_all_namespaces):
            self.start_watch(lister, label_selector=LABEL)
        while True:
            self.changed.clear()
            if self.election.is_leader() and self.reconcile_all():
                self.changed.wait(RESYNC_S)
            else:
                time.sleep(RETRY_S)

    def start_watch(self, lister, *arguments, **selectors):
        def follow():
            while True:
                try:
                    # Without a resourceVersion, a watch starts with an event for each object that exists.
                    for _ in watch.Watch().stream(lister, *arguments, **selectors, timeout_seconds=WATCH_S,
                                                  _request_timeout=WATCH_S + TIMEOUT_S):
                        self.changed.set()
                except Exception as error:
                    logging.warning("watch: %s", getattr(error, "reason", error))
                    time.sleep(RETRY_S)
        threading.Thread(target=follow, daemon=True).start()

    def reconcile_all(self):
        """Returns False if something must be tried again. A Website that fails does not hold up the others."""
        try:
            sites = self.custom.list_cluster_custom_object(GROUP, VERSION, PLURAL, _request_timeout=TIMEOUT_S)["items"]
        except Exception as error:
            logging.warning("list: %s", getattr(error, "reason", error))
            return False
        succeeded = True
        for site in sites:
            try:
                self.reconcile(site)
            except Exception as error:
                logging.warning("%s: %s", site["metadata"]["name"], getattr(error, "reason", error))
                succeeded = False
        return succeeded

    def reconcile(self, site):
        metadata = site["metadata"]
        finalizers = metadata.get("finalizers", [])
        # An owner reference cannot remove an entry of the directory. The finalizer keeps a deleted Website until the
        # controller has done so, and is therefore added before the entry.
        if "deletionTimestamp" in metadata:
            if FINALIZER in finalizers:
                self.set_entry(site, None)
                self.set_finalizers(site, [name for name in finalizers if name != FINALIZER])
            return
        if FINALIZER not in finalizers:
            site = self.set_finalizers(site, [*finalizers, FINALIZER])
        children = {plural: self.apply(plural, child) for plural, child in children_of(site).items()}
        self.set_entry(site, f"http://{metadata['name']}.{metadata['namespace']}/")
        self.set_status(site, {"observedGeneration": site["metadata"]["generation"], "pages": len(site["spec"]["pages"]),
                               "readyReplicas": children["deployments"]["status"].get("readyReplicas", 0)})

    def write(self, what, function, *arguments, **options):
        """Every write passes through here, because the leadership can end in the middle of a reconciliation."""
        if not self.election.is_leader():
            raise RuntimeError("the leadership has ended")
        result = function(*arguments, **options, _request_timeout=TIMEOUT_S)
        logging.info("term %d: wrote %s", self.election.term, what)
        return result

    def apply(self, plural, child):
        """Creates or updates an object by server-side apply, for which this version of the client has no method."""
        prefix = "/api/v1" if child["apiVersion"] == "v1" else f"/apis/{child['apiVersion']}"
        path = f"{prefix}/namespaces/{child['metadata']['namespace']}/{plural}/{child['metadata']['name']}"
        return self.write(path, self.api.call_api, path, "PATCH", body=json.dumps(child),
                          query_params=[("fieldManager", "website-operator"), ("force", "true")],
                          header_params={"Content-Type": "application/apply-patch+yaml"},
                          auth_settings=["BearerToken"], response_type="object", _return_http_data_only=True)

    def set_entry(self, site, url):
        """Sets the URL of a Website in the directory, or removes it if `url` is None."""
        key = f"{site['metadata']['namespace']}.{site['metadata']['name']}"
        directory = self.core.read_namespaced_config_map(DIRECTORY, self.namespace, _request_timeout=TIMEOUT_S)
        if (directory.data or {}).get(key) != url:
            self.write(f"the entry {key}", self.core.patch_namespaced_config_map, DIRECTORY, self.namespace, {"data": {key: url}})

    # These two send the resourceVersion that was read. If a user has changed the Website since, they fail with 409.

    def set_finalizers(self, site, finalizers):
        metadata = site["metadata"]
        return self.write(f"the finalizers of {metadata['name']}", self.custom.replace_namespaced_custom_object, GROUP, VERSION,
                          metadata["namespace"], PLURAL, metadata["name"], {**site, "metadata": {**metadata, "finalizers": finalizers}})

    def set_status(self, site, status):
        metadata = site["metadata"]
        if site.get("status") != status:
            self.write(f"the status of {metadata['name']}", self.custom.replace_namespaced_custom_object_status, GROUP, VERSION,
                       metadata["namespace"], PLURAL, metadata["name"], {**site, "status": status})
