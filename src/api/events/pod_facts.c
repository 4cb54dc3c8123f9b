#include "src/api/events/pod_facts.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/pod_rules.h"
#include "base/status/cause.h"
#include "base/status/kept_files.h"
#include "base/status/log_throttle.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "model/pod/compose_settings.h"
#include "model/pod/identity.h"
#include "model/pod/status.h"
#include "src/api/lookup/lookup.h"

#define TEXT_BYTES_MAX 1024

struct fact_scan {
    struct facts now;
    const struct facts *before;
    struct api_object_event event;
    facts_emit emit;
    void *context;
};

static const char *copy(struct bytes bytes, char *text, size_t text_bytes_max)
{
    snprintf(text, text_bytes_max, "%.*s", (int)bytes.size_bytes,
             bytes.size_bytes > 0 ? (const char *)bytes.data : "");
    return text;
}

/* Records a fact. `since` distinguishes facts with the same reason, such as successive starts. */
__attribute__((format(printf, 5, 6))) static void note(struct fact_scan *fact_scan, bool warning,
                                                       const char *reason, uint64_t since,
                                                       const char *format, ...)
{
    char message[TEXT_BYTES_MAX];
    struct facts *now = &fact_scan->now;
    uint64_t hash = hash64_string(fact_scan->event.container, hash64_string(reason, since));
    ASSERT(now->count < FACTS_MAX);
    now->hashes[now->count++] = hash;
    for (size_t i = 0; i < fact_scan->before->count; i++)
        if (fact_scan->before->hashes[i] == hash)
            return;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof(message), format, arguments);
    va_end(arguments);
    fact_scan->event.warning = warning;
    fact_scan->event.reason = reason;
    fact_scan->event.message = message;
    fact_scan->emit(fact_scan->context, &fact_scan->event);
}

/* ---- Containers */

/* Records a container start. For a restart, the message includes how the previous run exited. */
static void note_start(struct fact_scan *fact_scan, const struct wire_container_status *container)
{
    char reason[WIRE_CONTAINER_STATUS_LAST_REASON_BYTES_MAX + 1];
    note(fact_scan, false, "Created", container->started_wall_ms, "Created container: %s",
         fact_scan->event.container);
    if (container->restarts == 0 || container->last_reason.size_bytes == 0)
        note(fact_scan, false, "Started", container->started_wall_ms, "Started container %s",
             fact_scan->event.container);
    else
        note(fact_scan, container->last_exit_code != 0, "Started", container->started_wall_ms,
             "Restarted container %s: its last run terminated with %s, exit code %lld",
             fact_scan->event.container, copy(container->last_reason, reason, sizeof(reason)),
             (long long)container->last_exit_code);
}

static void note_wait(struct fact_scan *fact_scan, const struct wire_container_status *container,
                      char *message)
{
    char reason[WIRE_CONTAINER_STATUS_REASON_BYTES_MAX + 1];
    copy(container->reason, reason, sizeof(reason));
    if (string_equal(reason, "CrashLoopBackOff")) {
        message[0] = message[0] == 'b' ? 'B' : message[0]; /* Capitalize "back-off ...". */
        note(fact_scan, true, "BackOff", container->restarts, "%s", message);
    } else if (strstr(reason, "Error") != NULL) {
        note(fact_scan, true, "Failed", hash64_string(message, 0), "Error: %s", message);
    }
}

static void note_container(struct fact_scan *fact_scan,
                           const struct wire_container_status *container, const json_t *spec)
{
    char name[WIRE_CONTAINER_STATUS_NAME_BYTES_MAX + 1];
    char message[WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX + 1];
    fact_scan->event.container = copy(container->name, name, sizeof(name));
    copy(container->message, message, sizeof(message));
    /* An ephemeral container is not in the spec. */
    const char *image = field_text(model_pod_container(spec, container->name), "image");
    if (container->image_id.size_bytes > 0 && image[0] != '\0')
        note(fact_scan, false, "Pulled", 0, "Image \"%s\" is present on the node", image);
    if (container->state == WIRE_CONTAINER_STATE_WAITING)
        note_wait(fact_scan, container, message);
    else if (container->started_wall_ms > 0)
        note_start(fact_scan, container);
    if (container->state == WIRE_CONTAINER_STATE_RUNNING && !container->ready && message[0] != '\0')
        note(fact_scan, true, "Unhealthy", hash64_string(message, 0), "%s", message);
    const bool is_ready = container->state == WIRE_CONTAINER_STATE_RUNNING && container->ready;
    if (is_ready && container->cause == CAUSE_UNMOUNTED_VOLUME)
        note(fact_scan, true, MODEL_UNMOUNTED_VOLUME_REASON, 0, "%s", message);
    else if (is_ready && container->cause == CAUSE_FILES_KEPT)
        note(fact_scan, true, KEPT_FILES_REASON, 0, "%s", message);
    else if (is_ready && container->cause == CAUSE_LOGS_THROTTLED)
        note(fact_scan, true, LOG_THROTTLE_REASON, container->started_wall_ms, "%s", message);
    else if (is_ready && container->cause == CAUSE_PROBE_WARNING)
        note(fact_scan, true, "ProbeWarning", container->started_wall_ms, "%s", message);
    if (container->state == WIRE_CONTAINER_STATE_TERMINATED && container->exit_code != 0)
        note(fact_scan, true, "Failed", container->started_wall_ms,
             "Container %s exited with code %lld%s%s", name, (long long)container->exit_code,
             message[0] != '\0' ? ": " : "", message);
    fact_scan->event.container = "";
}

/* ---- The pod */

/* Records one fact per image from progress messages such as `image "web:1": 3 of 9 MB`. */
static void note_pull(struct fact_scan *fact_scan, const char *message)
{
    const char *image = strchr(message, '"');
    size_t length = image != NULL ? strcspn(++image, "\"") : 0;
    if (length > 0)
        note(fact_scan, false, "Pulling", hash64(image, length, 0), "Pulling image \"%.*s\"",
             (int)length, image);
}

/* Records why the pod has no containers yet. */
static void note_problem(struct fact_scan *fact_scan, const char *reason, const char *message)
{
    uint64_t hash = hash64_string(message, 0);
    if (string_equal(reason, "Pulling"))
        note_pull(fact_scan, message);
    else if (string_equal(reason, "ErrImagePull"))
        note(fact_scan, true, "Failed", hash, "Failed to pull %s", message);
    else if (string_equal(reason, "ImagePullBackOff"))
        note(fact_scan, true, "BackOff", hash, "Back-off pulling %s", message);
    else if (STRING_IS_ONE_OF(reason, "Evicted", "FailedCreatePodSandBox", "FailedMount"))
        note(fact_scan, true, reason, hash, "%s", message);
    else if (strstr(reason, "Err") != NULL || string_equal(reason, "InvalidImageName"))
        note(fact_scan, true, "Failed", hash, "Error: %s", message);
}

void facts_of_assignment(struct facts *facts, const struct wire_assignment *assignment,
                         const char *node_name, const json_t *spec, facts_emit emit, void *context)
{
    char name[WIRE_ASSIGNMENT_POD_NAME_BYTES_MAX + 1], reason[WIRE_ASSIGNMENT_REASON_BYTES_MAX + 1];
    char message[WIRE_ASSIGNMENT_MESSAGE_BYTES_MAX + 1], uid[MODEL_UID_TEXT_BYTES];
    struct model_key key;
    struct fact_scan fact_scan = {.before = facts, .emit = emit, .context = context};
    if (!model_workload_key(assignment->workload_key, &key))
        return;
    (void)pods_uid(assignment, key.kind, uid);
    fact_scan.event = (struct api_object_event){
        .kind = &model_kind_pod,
        .namespace_name = key.namespace_name,
        .name = copy(assignment->pod_name, name, sizeof(name)),
        .uid = uid,
        .owner_kind = model_kind_info(key.kind)->standalone ? NULL : model_kind_info(key.kind),
        .owner_name = key.name,
        .container = "",
    };
    copy(assignment->reason, reason, sizeof(reason));
    copy(assignment->message, message, sizeof(message));
    note(&fact_scan, false, "Scheduled", 0, "Successfully assigned %s/%s to %s", key.namespace_name,
         name, node_name);
    for (size_t i = 0; i < assignment->containers_count; i++)
        note_container(&fact_scan, &assignment->containers[i], spec);
    if (assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING &&
        assignment->phase <= WIRE_POD_PHASE_RUNNING)
        note(&fact_scan, false, "Killing", 0, "Stopping the pod%s%s",
             message[0] != '\0' ? ": " : "", message);
    else if (assignment->containers_count == 0 || string_equal(reason, "Evicted"))
        note_problem(&fact_scan, reason, message);
    *facts = fact_scan.now;
}
