/* Reads a pod's Pod object, ConfigMaps, Secrets and stored description. */
#include "src/agent/podspec/objects.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "api/vault.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/kind.h"
#include "model/pod/build_pod.h"
#include "os/file.h"
#include "shoal/pod_objects.h"
#include "shoal/quarantine.h"
#include "src/agent/podspec/config_files.h"
#include "src/agent/podspec/pod_table.h"

json_t *configs_object(struct agent *agent, const char *key, struct error *error)
{
    const struct store_object *object = core_get(agent->core, key);
    const struct model_kind_info *kind = model_key_kind(key);
    /* Fail instead of reporting a quarantined object as missing, which would delete the files of
     * optional volumes. */
    if (core_is_quarantined(agent->core, key)) {
        error_set(error, ERROR_UNAVAILABLE, "%s is quarantined", key);
        return NULL;
    }
    if (object == NULL) {
        error_set(error, ERROR_NOT_FOUND, "%s not found", key);
        return NULL;
    }
    json_t *json = model_stored_parse(object->body.data, object->body.size_bytes);
    if (kind == NULL || !kind->sealed || vault_open(&agent->api_host, key, json, error) == 0)
        return json;
    json_decref(json);
    return NULL;
}

int configs_open_directory(const struct agent *agent, struct error *error)
{
    fd_auto_t data_fd = open(agent->options->data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return data_fd < 0 ? error_set_errno(error, errno, "%s", agent->options->data_dir)
                       : config_files_open_directory(data_fd, PODSPEC_CONFIGS_NAME, error);
}

bool configs_read_description(int pod_fd, struct buf *text)
{
    struct error ignored = ERROR_INIT;
    (void)file_read(pod_fd, CONFIGS_DESCRIPTION, O_NOFOLLOW, BUF_LIMIT_BYTES_DEFAULT, text,
                    &ignored);
    return strchr(buf_text(text), '\n') != NULL;
}

void configs_read_body(struct agent *agent, const uint8_t uid[static 16], struct buf *body)
{
    buf_auto_t text = BUF_INIT;
    struct error ignored = ERROR_INIT;
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(uid, id);
    fd_auto_t configs_fd = configs_open_directory(agent, &ignored);
    fd_auto_t pod_fd =
        configs_fd < 0 ? -1
                       : openat(configs_fd, id, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (pod_fd >= 0 && configs_read_description(pod_fd, &text))
        buf_append_text(body, strchr(buf_text(&text), '\n') + 1);
}

static struct agent_pod *find_if_wanted(struct agent *agent, const uint8_t uid[static 16],
                                        const uint8_t *wanted_uid)
{
    return wanted_uid == NULL || memcmp(wanted_uid, uid, 16) == 0 ? agent_pod_find(agent, uid)
                                                                  : NULL;
}

struct agent_pod *pod_object_of(struct agent *agent, const struct store_object *object,
                                const uint8_t *pod_uid)
{
    struct agent_pod *pod = object != NULL ? find_if_wanted(agent, object->uid, pod_uid) : NULL;
    if (object != NULL && pod == NULL)
        STORE_ASSIGNMENTS_FOREACH (assignment, core_store(agent->core), .workload_uid = object->uid)
            if ((pod = find_if_wanted(agent, assignment->pod_uid, pod_uid)) != NULL)
                break;
    return pod;
}

void pod_object_read(struct agent *agent, const struct podspec_place *place,
                     struct podspec *podspec)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "%s/%s", model_kind_pod.plural, place->key);
    const struct store_object *object = core_get(agent->core, key);
    if (pod_object_of(agent, object, place->uid) == NULL)
        return;
    const struct kube_pod *pod = KUBE_OF(pod, object);
    if (kube_check(pod->metadata, &ERROR_INIT) < 0 || kube_check(pod->spec, &ERROR_INIT) < 0)
        return;
    const struct kube_object_meta *metadata = KUBE_COPY(&podspec->spec.arena, pod->metadata);
    podspec_format_uid(object->uid, podspec->object_uid);
    podspec->spec.labels = metadata->labels;
    podspec->spec.annotations = metadata->annotations;
    podspec->spec.fields.active_deadline_seconds = pod->spec->active_deadline_seconds;
}

/* Appends the pod's template, or a Pod that was built from it. */
static void read_template(struct agent *agent, const struct wire_assignment *assignment,
                          const char *key, struct buf *body)
{
    const struct agent_pod *pod = agent_pod_find(agent, assignment->pod_uid);
    const struct store_object *object = core_get(agent->core, key);
    if (pod != NULL && pod->body.size_bytes > 0)
        buf_append(body, pod->body.data, pod->body.size_bytes);
    else if (pod_object_of(agent, object, assignment->pod_uid) != NULL)
        buf_append(body, object->body.data, object->body.size_bytes);
    else
        (void)core_pod_mirror(agent->core, assignment, body);
}

struct podspec *pod_object_describe_uid(struct agent *agent, const uint8_t uid[static 16],
                                        const char *name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t body = BUF_INIT;
    struct error ignored = ERROR_INIT;
    const struct wire_assignment *assignment = core_assignment_of_pod(agent->core, uid);
    if (assignment == NULL || assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING)
        return NULL;
    TEXT_FORMAT(key, "%s/%s", model_kind_pod.plural, name);
    read_template(agent, assignment, key, &body);
    struct podspec *podspec =
        body.size_bytes > 0 ? podspec_new(bytes_of_buf(&body), &ignored) : NULL;
    if (podspec != NULL)
        pod_object_read(agent, &(struct podspec_place){.uid = uid, .key = name}, podspec);
    return podspec;
}

struct podspec *pod_object_describe(struct agent *agent, const struct runtime_pod *running)
{
    char name[MODEL_NAMESPACE_CHARS_MAX + MODEL_NAME_CHARS_MAX + 2];
    uint8_t uid[16];
    pod_id_parse(running->id, uid);
    TEXT_FORMAT(name, "%s/%s", running->namespace_name, running->name);
    return pod_object_describe_uid(agent, uid, name);
}

const struct store_object *pod_object_find_standalone(struct agent *agent,
                                                      const uint8_t uid[static 16],
                                                      char key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    const struct wire_assignment *assignment = core_assignment_of_pod(agent->core, uid);
    if (assignment == NULL)
        return NULL;
    snprintf(key, MODEL_KEY_TEXT_BYTES_MAX, "%.*s", BYTES_ARGS(assignment->workload_key));
    const struct model_kind_info *kind = model_key_kind(key);
    const struct store_object *object =
        kind != NULL && kind->standalone ? core_get(agent->core, key) : NULL;
    return object != NULL && ARRAY_EQUAL(object->uid, assignment->slot.workload_uid) ? object
                                                                                     : NULL;
}

bool pod_object_has_build_image(struct agent *agent, const uint8_t uid[static 16])
{
    static const char image[] = "\"image\":\"" MODEL_BUILD_IMAGE "\"";
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = pod_object_find_standalone(agent, uid, key);
    return object != NULL &&
           memmem(object->body.data, object->body.size_bytes, image, strlen(image)) != NULL;
}
