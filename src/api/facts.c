#include "facts.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "api_internal.h"
#include "base/assert.h"
#include "base/hash.h"
#include "kinds.h"
#include "spec/field.h"
#include "spec/owner.h"

#define TEXT_BYTES_MAX 1024

struct telling {
    struct facts now;
    const struct facts *before;
    struct api_object_event event;
    facts_tell tell;
    void *context;
};

static const char *copy(struct bytes bytes, char *text, size_t text_bytes_max)
{
    (void)snprintf(text, text_bytes_max, "%.*s", (int)bytes.size_bytes,
                   bytes.size_bytes > 0 ? (const char *)bytes.data : "");
    return text;
}

/* `since` distinguishes facts that have the same reason, such as successive container starts. */
static void note(struct telling *telling, bool warning, const char *reason, uint64_t since,
                 const char *format, ...) __attribute__((format(printf, 5, 6)));

static void note(struct telling *telling, bool warning, const char *reason, uint64_t since,
                 const char *format, ...)
{
    char message[TEXT_BYTES_MAX];
    struct facts *now = &telling->now;
    uint64_t hash = hash64(reason, strlen(reason), since);
    hash = hash64(telling->event.container, strlen(telling->event.container), hash);
    ASSERT(now->count < FACTS_MAX);
    now->hashes[now->count++] = hash;
    for (size_t i = 0; i < telling->before->count; i++)
        if (telling->before->hashes[i] == hash)
            return;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(message, sizeof(message), format, arguments);
    va_end(arguments);
    telling->event.warning = warning;
    telling->event.reason = reason;
    telling->event.message = message;
    telling->tell(telling->context, &telling->event);
}

/* ---- Containers */

/* Returns "" for an ephemeral container, which is not in the spec. */
static const char *image_of(const json_t *spec, const char *container)
{
    static const char *const lists[] = {"containers", "initContainers"};
    for (size_t i = 0; i < 2; i++) {
        const json_t *list = json_object_get(spec, lists[i]);
        for (size_t k = 0; k < json_array_size(list); k++)
            if (strcmp(field_text(json_array_get(list, k), "name"), container) == 0)
                return field_text(json_array_get(list, k), "image");
    }
    return "";
}

/* Records a container start. For a restart, the message includes how the previous run exited. */
static void note_start(struct telling *telling, const struct wire_container_status *container)
{
    char reason[WIRE_CONTAINER_STATUS_LAST_REASON_BYTES_MAX + 1];
    if (container->restarts == 0 || container->last_reason.size_bytes == 0)
        note(telling, false, "Started", container->started_wall_ms, "Started container %s",
             telling->event.container);
    else
        note(telling, container->last_exit_code != 0, "Started", container->started_wall_ms,
             "Restarted container %s: its last run terminated with %s, exit code %lld",
             telling->event.container, copy(container->last_reason, reason, sizeof(reason)),
             (long long)container->last_exit_code);
}

static void note_wait(struct telling *telling, const struct wire_container_status *container)
{
    char reason[WIRE_CONTAINER_STATUS_REASON_BYTES_MAX + 1];
    char message[WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX + 1];
    copy(container->reason, reason, sizeof(reason));
    copy(container->message, message, sizeof(message));
    if (strcmp(reason, "CrashLoopBackOff") == 0) {
        message[0] = message[0] == 'b' ? 'B' : message[0]; /* "back-off 10 s restarting ..." */
        note(telling, true, "BackOff", container->restarts, "%s", message);
    } else if (strstr(reason, "Error") != NULL) {
        note(telling, true, "Failed", hash64(message, strlen(message), 0), "Error: %s", message);
    }
}

static void note_container(struct telling *telling, const struct wire_container_status *container,
                           const json_t *spec)
{
    char name[WIRE_CONTAINER_STATUS_NAME_BYTES_MAX + 1];
    char message[WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX + 1];
    telling->event.container = copy(container->name, name, sizeof(name));
    copy(container->message, message, sizeof(message));
    const char *image = image_of(spec, name);
    if (container->image_id.size_bytes > 0 && image[0] != '\0')
        note(telling, false, "Pulled", 0, "Image \"%s\" is present on the node", image);
    if (container->state == WIRE_CONTAINER_STATE_WAITING)
        note_wait(telling, container);
    else if (container->started_wall_ms > 0)
        note_start(telling, container);
    if (container->state == WIRE_CONTAINER_STATE_RUNNING && !container->ready && message[0] != '\0')
        note(telling, true, "Unhealthy", hash64(message, strlen(message), 0), "%s", message);
    if (container->state == WIRE_CONTAINER_STATE_TERMINATED && container->exit_code != 0)
        note(telling, true, "Failed", container->started_wall_ms,
             "Container %s exited with code %lld: %s", name, (long long)container->exit_code,
             message);
    telling->event.container = "";
}

/* ---- The pod */

/* Records one fact per image from progress messages such as `image "web:1": 3 of 9 MB`. */
static void note_pull(struct telling *telling, const char *message)
{
    const char *image = strchr(message, '"');
    size_t length = image != NULL ? strcspn(++image, "\"") : 0;
    if (length > 0)
        note(telling, false, "Pulling", hash64(image, length, 0), "Pulling image \"%.*s\"",
             (int)length, image);
}

/* Records why the pod has no containers yet. */
static void note_trouble(struct telling *telling, const char *reason, const char *message)
{
    uint64_t hash = hash64(message, strlen(message), 0);
    if (strcmp(reason, "Pulling") == 0)
        note_pull(telling, message);
    else if (strcmp(reason, "ErrImagePull") == 0)
        note(telling, true, "Failed", hash, "Failed to pull %s", message);
    else if (strcmp(reason, "ImagePullBackOff") == 0)
        note(telling, true, "BackOff", hash, "Back-off pulling %s", message);
    else if (strcmp(reason, "Evicted") == 0 || strcmp(reason, "FailedCreatePodSandBox") == 0)
        note(telling, true, strcmp(reason, "Evicted") == 0 ? "Evicted" : "FailedCreatePodSandBox",
             hash, "%s", message);
    else if (strstr(reason, "Err") != NULL || strcmp(reason, "InvalidImageName") == 0)
        note(telling, true, "Failed", hash, "Error: %s", message);
}

void facts_of_claim(struct facts *facts, const struct wire_claim *claim, const char *node_name,
                    const json_t *spec, facts_tell tell, void *context)
{
    char name[WIRE_CLAIM_POD_NAME_BYTES_MAX + 1], reason[WIRE_CLAIM_REASON_BYTES_MAX + 1];
    char message[WIRE_CLAIM_MESSAGE_BYTES_MAX + 1], key_text[SPEC_KEY_TEXT_BYTES_MAX],
        uid[SPEC_UID_TEXT_BYTES];
    struct spec_key key;
    struct telling telling = {.before = facts, .tell = tell, .context = context};
    if (claim->workload_key.size_bytes >= sizeof(key_text) ||
        !spec_key_parse(copy(claim->workload_key, key_text, sizeof(key_text)), &key))
        return;
    (void)pods_uid(claim, key.kind, uid);
    telling.event = (struct api_object_event){
        .kind = &spec_kind_pod,
        .namespace_name = key.namespace_name,
        .name = copy(claim->pod_name, name, sizeof(name)),
        .uid = uid,
        .owner_kind = key.kind != SPEC_KIND_POD ? spec_kind_info(key.kind) : NULL,
        .owner_name = key.name,
        .container = "",
    };
    copy(claim->reason, reason, sizeof(reason));
    copy(claim->message, message, sizeof(message));
    note(&telling, false, "Scheduled", 0, "Successfully assigned %s/%s to %s", key.namespace_name,
         name, node_name);
    for (size_t i = 0; i < claim->containers_count; i++)
        note_container(&telling, &claim->containers[i], spec);
    if (claim->state == WIRE_CLAIM_STATE_STOPPING)
        note(&telling, false, "Killing", 0, "Stopping the pod%s%s", message[0] != '\0' ? ": " : "",
             message);
    else if (claim->containers_count == 0 || strcmp(reason, "Evicted") == 0)
        note_trouble(&telling, reason, message);
    *facts = telling.now;
}
