"""The requests for APIServices, whose names follow from their specs."""
import subresources
from client import APPLY_PATCH, MERGE_PATCH
from scenario import TABLE, Scenario

RESOURCE = "apiservices.v1.apiregistration.k8s.io"


class ApiServiceScenario(Scenario):
    def run(self):
        self.path = f"{self.collection}/{self.object['metadata']['name']}"
        version = f"/apis/{self.object['spec']['group']}/{self.object['spec']['version']}"
        self.step("get-absent", "GET", self.path)
        self.variants(dryRun="All")
        self.step("create", "POST", self.collection, self.object)
        self.step("create-again", "POST", self.collection, self.object)
        self.steps["get"] = self.settle(self.path)
        self.step("get-table", "GET", self.path, accept=TABLE)
        self.steps["unavailable"] = {"code": self.client.wait(version, lambda response: response["code"] == 503)["code"]}
        self.update("update", self.path, self.sample["change"])
        self.step("patch", "PATCH", self.path, {"metadata": {"labels": {"a": "1"}}}, MERGE_PATCH)
        self.step("apply-conflict", "PATCH", self.path, self.object, APPLY_PATCH, fieldManager="applier")
        subresources.status(self, "status")
        self.step("delete", "DELETE", self.path)
        self.await_deletion("unserved", version)
        return self.steps
