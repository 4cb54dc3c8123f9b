/* shoal describe pod: container states and conditions. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "src/cli/describe/describe.h"

static void container_state(const struct describe *describe, const char *name, const json_t *state)
{
    static const struct {
        const char *key;
        const char *name;
    } kinds[] = {{"running", "Running"}, {"waiting", "Waiting"}, {"terminated", "Terminated"}};
    struct describe deeper = *describe;
    deeper.depth++;
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++) {
        const json_t *details = field_at(state, kinds[i].key);
        if (details == NULL)
            continue;
        describe_line(describe, name, kinds[i].name);
        describe_line(&deeper, "Reason", field_text(details, "reason"));
        describe_line(&deeper, "Message", field_text(details, "message"));
        if (string_equal(kinds[i].key, "terminated"))
            describe_format(&deeper, "Exit code", "%lld",
                            (long long)field_number(details, "exitCode", 0));
        describe_time(&deeper, "Started", field_text(details, "startedAt"));
        describe_time(&deeper, "Finished", field_text(details, "finishedAt"));
    }
}

/* Prints allocated devices, such as "example.com/gpu gpu-0, example.com/gpu gpu-1". */
static void devices(const struct describe *describe, const json_t *kinds)
{
    buf_auto_t text = BUF_INIT;
    JSON_ARRAY_FOREACH (kind, kinds)
        JSON_ARRAY_FOREACH (item, field_at(kind, "resources"))
            buf_printf(&text, "%s%s %s", text.size_bytes > 0 ? ", " : "", field_text(kind, "name"),
                       field_text(item, "resourceID"));
    describe_line(describe, "Devices", buf_text(&text));
}

static void container(const struct describe *describe, const json_t *spec, const json_t *status)
{
    struct describe deeper = *describe;
    deeper.depth++;
    describe_heading(describe,
                     spec != NULL ? field_text(spec, "name") : field_text(status, "name"));
    if (spec != NULL)
        describe_container(&deeper, spec);
    else
        describe_image(&deeper, "Image", field_text(status, "image"));
    if (status == NULL)
        return;
    describe_image(&deeper, "Image ID", field_text(status, "imageID"));
    devices(&deeper, field_at(status, "allocatedResourcesStatus"));
    container_state(&deeper, "State", field_at(status, "state"));
    container_state(&deeper, "Last state", field_at(status, "lastState"));
    describe_line(&deeper, "Ready", field_true(status, "ready") ? "True" : "False");
    describe_format(&deeper, "Restarts", "%lld",
                    (long long)field_number(status, "restartCount", 0));
}

/* Prints each container's spec and status. Pods of a deleted workload have only a status. */
static void containers(const struct describe *describe, const json_t *pod, const char *title,
                       const char *specs_at, const char *statuses_at)
{
    const json_t *specs = field_at(pod, specs_at);
    const json_t *statuses = field_at(pod, statuses_at);
    struct describe deeper = *describe;
    deeper.depth++;
    if (json_array_size(specs) == 0 && json_array_size(statuses) == 0)
        return;
    describe_heading(describe, title);
    JSON_ARRAY_FOREACH (spec, specs)
        container(&deeper, spec, field_find(statuses, "name", field_text(spec, "name")));
    for (size_t i = 0; json_array_size(specs) == 0 && i < json_array_size(statuses); i++)
        container(&deeper, NULL, json_array_get(statuses, i));
}

static void conditions(const struct describe *describe, const json_t *pod)
{
    const json_t *list = field_at(pod, "status.conditions");
    struct describe deeper = *describe;
    deeper.depth++;
    if (json_array_size(list) > 0)
        describe_heading(describe, "Conditions");
    const char *previous = "";
    JSON_ARRAY_FOREACH (item, list) {
        const char *reason = field_text(item, "reason");
        const char *message = field_text(item, "message");
        /* The ContainersReady and Ready conditions can have the same message. */
        if (string_equal(message, previous))
            message = "";
        else
            previous = message;
        describe_format(&deeper, field_text(item, "type"), "%s%s%s%s%s", field_text(item, "status"),
                        reason[0] != '\0' ? " " : "", reason, message[0] != '\0' ? ": " : "",
                        message);
    }
}

static void owner(const struct describe *describe, const json_t *pod)
{
    const json_t *list = field_at(pod, "metadata.ownerReferences");
    const json_t *annotations = field_at(pod, "metadata.annotations");
    const char *slot = json_string_value(json_object_get(annotations, "shoal.dev/slot"));
    const char *adopted = json_string_value(json_object_get(annotations, "shoal.dev/adopted"));
    if (json_array_size(list) > 0)
        describe_format(describe, "Controlled by", "%s/%s%s%s",
                        field_text(json_array_get(list, 0), "kind"),
                        field_text(json_array_get(list, 0), "name"),
                        slot != NULL ? ", replica " : "", string_or_empty(slot));
    if (adopted != NULL && string_equal(adopted, "true"))
        describe_line(describe, "Adopted", "yes: it was already running when its agent restarted");
}

int describe_pod(const struct describe *describe, const json_t *pod, struct error *error)
{
    struct pod_state state;
    const char *node = field_text(pod, "spec.nodeName");
    const char *message = pod_state_message(pod);
    pod_state_of(pod, describe->cli->io.now_wall_ms(), &state);
    describe_line(describe, "Name", field_text(pod, "metadata.name"));
    describe_line(describe, "Namespace", field_text(pod, "metadata.namespace"));
    describe_line(describe, "Node", node[0] != '\0' ? node : "<none yet>");
    describe_line(describe, "Status", state.status);
    describe_line(describe, "Reason", field_text(pod, "status.reason"));
    describe_line(describe, "Message", message);
    describe_line(describe, "IP", field_text(pod, "status.podIP"));
    describe_time(describe, "Created", field_text(pod, "metadata.creationTimestamp"));
    owner(describe, pod);
    describe_line(describe, "Restart policy", field_text(pod, "spec.restartPolicy"));
    describe_pairs(describe, "Labels", field_at(pod, "metadata.labels"), NULL);
    describe_pairs(describe, "Annotations", field_at(pod, "metadata.annotations"), "shoal.dev/");
    containers(describe, pod, "Init containers", "spec.initContainers",
               "status.initContainerStatuses");
    containers(describe, pod, "Containers", "spec.containers", "status.containerStatuses");
    conditions(describe, pod);
    return 0;
}
