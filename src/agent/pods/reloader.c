#include "reloader.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent_internal.h"
#include "base/memory.h"
#include "configs.h"
#include "model/encoding/json_parser.h"
#include "model/kind.h"
#include "model/pod/config_refs.h"
#include "pods_internal.h"
#include "submit.h"

#define RESTART_ANNOTATION "shoal.dev/restart-on-change"
/* Template annotation with the revision of the newest object that the pods have read. */
#define CHANGED_ANNOTATION "shoal.dev/configs-changed"

/* Returns the workload's pod template. */
static json_t *template_of(json_t *root, const struct model_kind_info *kind)
{
    for (const char *const *key = kind->pod_keys; *key != NULL; key++)
        root = json_object_get(root, *key);
    return root;
}

static const char *annotation_of(const json_t *object, const char *name)
{
    const json_t *annotations = json_object_get(json_object_get(object, "metadata"), "annotations");
    const char *value = json_string_value(json_object_get(annotations, name));
    return value != NULL ? value : "";
}

/* Returns the version of the newest ConfigMap or Secret that the pods use. */
static struct wire_version newest_config(const struct agent *agent, struct bytes body)
{
    struct wire_version newest = {.hlc = 0};
    struct model_pod pod;
    struct error ignored = ERROR_INIT;
    if (model_pod_decode(body, &pod, &ignored) < 0)
        return newest;
    json_t *names = model_config_names(&pod);
    const char *name = NULL;
    json_t *none = NULL;
    json_object_foreach(names, name, none)
    {
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        struct model_key key;
        struct core_object object;
        if (model_config_object(&pod, name, &key) &&
            core_object(agent->core, model_key_format(&key, text), &object) &&
            object.version.hlc > newest.hlc)
            newest = object.version;
    }
    json_decref(names);
    model_pod_fini(&pod);
    return newest;
}

/* Returns the HLC time of the workload's last such restart, or of its creation. */
static uint64_t read_hlc(const struct core_object *object, const json_t *root,
                         const struct model_kind_info *kind)
{
    const char *changed =
        annotation_of(template_of((json_t *)(uintptr_t)root, kind), CHANGED_ANNOTATION);
    return changed[0] != '\0' ? strtoull(changed, NULL, 10) : object->created_wall_ms << 16;
}

/* ---- writing */

static void on_written(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct agent *agent = user;
    (void)object;
    if (code == ERROR_CONFLICT) /* The workload changed concurrently, so check it again. */
        configs_refresh(agent);
    else if (code != ERROR_NONE && code != ERROR_NOT_FOUND)
        agent_log("cannot restart a workload after a ConfigMap or Secret change: %s", message);
}

/* Modifies and submits `root`, which is version `hlc` of the workload. */
static void restart(struct agent *agent, const char *key, json_t *root, uint64_t hlc,
                    uint64_t changed_hlc)
{
    json_t *template = template_of(root, model_key_kind(key));
    json_t *metadata = json_object_get(template, "metadata");
    if (metadata == NULL) {
        metadata = json_object();
        (void)json_object_set_new(template, "metadata", metadata);
    }
    json_t *annotations = json_object_get(metadata, "annotations");
    if (annotations == NULL) {
        annotations = json_object();
        (void)json_object_set_new(metadata, "annotations", annotations);
    }
    (void)json_object_set_new(annotations, CHANGED_ANNOTATION,
                              json_sprintf("%" PRIu64, changed_hlc));
    char *text = json_dumps(root, JSON_COMPACT | JSON_SORT_KEYS);
    const struct core_request request = {.verb = CORE_REPLACE,
                                         .key = key,
                                         .body = {(const uint8_t *)text, strlen(text)},
                                         .precondition_hlc = hlc};
    agent_log("restarting %s: one of its ConfigMaps or Secrets has changed", key);
    host_submit(agent, &request, on_written, agent);
    free(text);
}

bool reloader_check_next(struct agent *agent)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object object;
    void *first = json_object_iter(agent->pods->reloader);
    if (first == NULL)
        return false;
    (void)snprintf(key, sizeof(key), "%s", json_object_iter_key(first));
    (void)json_object_del(agent->pods->reloader, key);
    if (!core_object(agent->core, key, &object))
        return true;
    json_t *root = model_stored_parse(object.body.data, object.body.size_bytes);
    if (strcmp(annotation_of(root, RESTART_ANNOTATION), "true") == 0) {
        const struct wire_version newest = newest_config(agent, object.body);
        if (newest.node == agent->identity.id &&
            newest.hlc > read_hlc(&object, root, model_key_kind(key)))
            restart(agent, key, root, object.version.hlc, newest.hlc);
    }
    json_decref(root);
    return true;
}

static bool enqueue(void *context, const struct core_object *object)
{
    /* Most workloads lack the annotation, and a string search is much cheaper than parsing. */
    if (memmem(object->body.data, object->body.size_bytes, RESTART_ANNOTATION,
               strlen(RESTART_ANNOTATION)) != NULL)
        (void)json_object_set_new(context, object->key, json_null());
    return true;
}

void reloader_enqueue(struct agent *agent, const char *namespace_name)
{
    if (agent->pods->reloader == NULL)
        agent->pods->reloader = json_object();
    for (int i = 0; i < MODEL_KINDS_COUNT; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        char prefix[MODEL_KEY_TEXT_BYTES_MAX];
        /* Other kinds are not restarted. A CronJob's next Job picks up the change. */
        if (!kind->has_rollouts)
            continue;
        (void)model_key_prefix(kind, namespace_name[0] != '\0' ? namespace_name : NULL, prefix);
        core_each_object(agent->core, prefix, enqueue, agent->pods->reloader);
    }
}
