"""Derives requests from sample objects."""
import json

BAD_TEXT = "Not valid!"


def copied(value):
    """Unlike a deep copy, this also separates the parts that YAML aliases share."""
    return json.loads(json.dumps(value))


def merged(document, patch):
    """Returns a copy of the document with a JSON merge patch (RFC 7386) applied."""
    if not isinstance(patch, dict):
        return copied(patch)
    result = copied(document) if isinstance(document, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = merged(result.get(key), value)
    return result


def places(value, path=()):
    """Yields the path and the value of everything within `value`."""
    items = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for key, item in items:
        yield path + (key,), item
        yield from places(item, path + (key,))


def edited(document, path, value):
    """Returns a copy of the document with another value at the path. None removes the value."""
    result = parent = copied(document)
    for key in path[:-1]:
        parent = parent[key]
    if value is None:
        del parent[path[-1]]
    else:
        parent[path[-1]] = value
    return result


def mutations(base, patch):
    """Yields (name, document) for each way to damage one of the fields that the patch sets.

    A field is removed, a string is replaced by one that fits no format, and a number is made zero and negative.
    """
    document = merged(base, patch)
    for path, value in places(patch):
        name = ".".join(str(key) for key in path)
        if value is not None and isinstance(path[-1], str):
            yield f"without:{name}", edited(document, path, None)
        if isinstance(value, str):
            yield f"garbled:{name}", edited(document, path, BAD_TEXT)
        elif isinstance(value, int) and not isinstance(value, bool):
            yield f"negative:{name}", edited(document, path, -1)
            yield f"zero:{name}", edited(document, path, 0)


def definition_of(sample):
    """Returns the CustomResourceDefinition of a custom resource's sample. A group under k8s.io needs the annotation."""
    spec = sample["definition"]
    metadata = {"name": f"{spec['names']['plural']}.{spec['group']}", "annotations": {"api-approved.kubernetes.io": "unapproved"}}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": metadata, "spec": spec}


def collection_of(sample):
    """Returns the URL of a custom resource, in version v1 and the default namespace."""
    spec = sample["definition"]
    return f"/apis/{spec['group']}/v1{'/namespaces/default' * (spec['scope'] == 'Namespaced')}/{spec['names']['plural']}"


def object_of(sample, patch):
    """Returns the object of a custom resource's sample, in version v1 and with a patch."""
    spec = sample["definition"]
    return merged({"apiVersion": f"{spec['group']}/v1", "kind": spec["names"]["kind"], **sample["object"]}, patch)
