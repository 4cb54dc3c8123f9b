"""Masks the values that must differ between two servers, and lists the differences that remain."""
import dataclasses
import json
import re

MASKS = [(re.compile(pattern), mask) for pattern, mask in (
    (r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", "UID"),
    (r"^20(2[6-9]|[3-9]\d)-\d\d-\d\dT[\d:.]+Z$", "TIME"),  # The samples use earlier years.
    (r"^(\d+m)?\d+[sm]$(?<![0-9]0m)", "AGE"),
    (r"\b(generated|kube-api-access)-[a-z0-9]{5}\b", r"\1-SUFFIX"),
    (r"^10\.\d+\.\d+\.\d+(:\d+)?$", "ADDRESS"),  # The samples use 192.0.2.0/24.
    (r"^eyJ[\w.-]+$", "TOKEN"),
)]
MASKED_KEYS = ("resourceVersion", "nodePort", "healthCheckNodePort", "serverAddress")
# The two servers have different users and built-in roles.
MASKED_KEYS += ("userInfo", "groups", "resourceRules", "nonResourceRules")
# Annotations that controllers write at a time of their choosing.
CONTROLLER_ANNOTATIONS = ("deployment.kubernetes.io/revision", "autoscaling.alpha.kubernetes.io/conditions")
# The managers of the test. What controllers own depends on their timing.
MANAGERS = ("differential", "applier")
# Clients match on the messages of these errors. Other messages are prose for people, and Shoal has its own.
EXACT_MESSAGES = ("NotFound", "AlreadyExists")
# The steps that compare the status of a kind with a controller. In the others, the controller may not have run yet.
STATUS_STEPS = ("get", "create", "create-dry-run")
ABSENT = object()


@dataclasses.dataclass
class Difference:
    resource: str
    step: str
    path: str
    shoal: object
    reference: object

    @property
    def change(self):
        if self.path == "code":
            return f"{self.shoal}-for-{self.reference}"
        return "missing" if self.shoal is ABSENT else "extra" if self.reference is ABSENT else "differs"

    @property
    def name(self):
        """Returns the text that the list of known differences matches."""
        return f"{self.resource} {self.step} {self.path} {self.change}"

    @property
    def values(self):
        def shown(value):
            return "nothing" if value is ABSENT else json.dumps(value)[:200]
        return f"Shoal has {shown(self.shoal)}, Kubernetes has {shown(self.reference)}"


def _mask_status(status):
    details = status.get("details", {})
    if status.get("reason") not in EXACT_MESSAGES or "name" not in details:
        status.pop("message", None)
    if "causes" in details:
        details["causes"] = " ".join(sorted({f"{cause.get('field')}:{cause.get('reason')}" for cause in details["causes"]}))


def _mask_table(table):
    names = [column["name"] for column in table["columnDefinitions"]]
    table["columnDefinitions"] = {column["name"]: {**column, "description": None} for column in table["columnDefinitions"]}
    table["columnOrder"] = ",".join(names)
    for row in table["rows"]:
        row["cells"] = dict(zip(names, row["cells"]))


def _mask(value, keeps_status):
    if isinstance(value, str):
        for pattern, mask in MASKS:
            value = pattern.sub(mask, value)
        return value
    if isinstance(value, list):
        return [_mask(item, keeps_status) for item in value]
    if not isinstance(value, dict):
        return value
    # Clients do not distinguish null from an absent field.
    value = {key: "MASKED" if key in MASKED_KEYS and item else _mask(item, keeps_status)
             for key, item in value.items() if item is not None}
    if value.get("kind") == "Status":
        _mask_status(value)
    elif value.get("kind") == "Table":
        _mask_table(value)
    elif "metadata" in value and not keeps_status:
        value.pop("status", None)
    if "annotations" in value:
        value["annotations"] = {key: text for key, text in value["annotations"].items() if key not in CONTROLLER_ANNOTATIONS}
        if not value["annotations"]:
            del value["annotations"]
    if isinstance(value.get("managedFields"), list):
        # The order of the entries depends on their times. An updater has one for each version.
        value["managedFields"] = {"/".join(entry.get(key, "") for key in ("manager", "operation", "subresource", "apiVersion")): entry
                                  for entry in value["managedFields"] if entry.get("manager") in MANAGERS}
    if isinstance(value.get("conditions"), list):
        value["conditions"] = {entry["type"]: {**entry, "message": None} for entry in value["conditions"]}
    if re.fullmatch(r"sample-\w+", value.get("updateRevision", "")):  # Each server has its own template hash.
        value["updateRevision"] = value["currentRevision"] = "MASKED"
    return value


def _walk(path, ours, theirs):
    if isinstance(ours, dict) and isinstance(theirs, dict):
        for key in sorted(ours.keys() | theirs.keys()):
            yield from _walk(path + [key], ours.get(key, ABSENT), theirs.get(key, ABSENT))
    elif isinstance(ours, list) and isinstance(theirs, list):
        for index in range(max(len(ours), len(theirs))):
            yield from _walk(path + [str(index)], *(side[index] if index < len(side) else ABSENT for side in (ours, theirs)))
    elif type(ours) is not type(theirs) or ours != theirs:
        yield ".".join(path).replace(" ", "_") or "response", ours, theirs


def differences(resource, ours, theirs, has_controller):
    """Compares two transcripts. If the status codes of a step differ, the rest of the step is not compared."""
    for step in {**theirs, **ours}:
        keeps_status = not has_controller or step in STATUS_STEPS
        one, other = (_mask(side[step], keeps_status) if step in side else ABSENT for side in (ours, theirs))
        if one is ABSENT or other is ABSENT:
            yield Difference(resource, step, "response", one, other)
        elif one.get("code") != other.get("code"):
            yield Difference(resource, step, "code", one.get("code"), other.get("code"))
        else:
            yield from (Difference(resource, step, *found) for found in _walk([], one, other))
