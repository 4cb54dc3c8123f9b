#include "followers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "configs.h"
#include "spec/config.h"
#include "spec/kind.h"

#define FOLLOWS "shoal.dev/restart-on-change"
/* In the template: the revision of the newest object that its pods have read. */
#define CHANGED "shoal.dev/configs-changed"
/* At once; those left over follow with the next change. */
#define RESTARTS_MAX 256

/* Collected first, because writing steps the brain. */
struct restarts {
    struct agent *agent;
    uint64_t self;
    size_t count;
    struct {
        char *key;
        uint64_t hlc, changed_hlc;
    } items[RESTARTS_MAX];
};

/* The object with a pod's metadata and spec. */
static json_t *template_of(json_t *root, const struct spec_kind_info *kind)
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

/* The version of the newest ConfigMap or Secret that the pods take something from. */
static struct wire_version newest_config(const struct agent *agent, struct bytes body)
{
    struct wire_version newest = {.hlc = 0};
    struct spec_pod pod;
    struct error ignored = ERROR_INIT;
    if (spec_pod_decode(body, &pod, &ignored) < 0)
        return newest;
    json_t *names = spec_config_names(&pod);
    const char *name = NULL;
    json_t *none = NULL;
    json_object_foreach(names, name, none)
    {
        char text[SPEC_KEY_TEXT_BYTES_MAX];
        struct spec_key key;
        struct brain_object object;
        if (spec_config_object(&pod, name, &key) &&
            brain_object(agent->brain, spec_key_format(&key, text), &object) &&
            object.version.hlc > newest.hlc)
            newest = object.version;
    }
    json_decref(names);
    spec_pod_fini(&pod);
    return newest;
}

/* What its pods have read: since its last restart for that, or since it was made. */
static uint64_t read_hlc(const struct brain_object *object, const json_t *root,
                         const struct spec_kind_info *kind)
{
    const char *changed = annotation_of(template_of((json_t *)(uintptr_t)root, kind), CHANGED);
    return changed[0] != '\0' ? strtoull(changed, NULL, 10) : object->created_wall_ms << 16;
}

static bool consider(void *context, const struct brain_object *object)
{
    struct restarts *restarts = context;
    const struct spec_kind_info *kind = spec_key_kind(object->key);
    /* Most have no such annotation; looking for it is much cheaper than reading them. */
    if (memmem(object->body.data, object->body.size_bytes, FOLLOWS, strlen(FOLLOWS)) == NULL)
        return true;
    json_t *root = json_loadb((const char *)object->body.data, object->body.size_bytes, 0, NULL);
    if (strcmp(annotation_of(root, FOLLOWS), "true") == 0) {
        const struct wire_version newest = newest_config(restarts->agent, object->body);
        if (newest.node == restarts->self && newest.hlc > read_hlc(object, root, kind)) {
            restarts->items[restarts->count].key = mem_strdup(object->key);
            restarts->items[restarts->count].hlc = object->version.hlc;
            restarts->items[restarts->count++].changed_hlc = newest.hlc;
        }
    }
    json_decref(root);
    return restarts->count < RESTARTS_MAX;
}

/* ---- writing */

static void on_written(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct agent *agent = user;
    (void)object;
    if (code == ERROR_CONFLICT) /* somebody has just changed the workload: look again */
        configs_look_again(agent);
    else if (code != ERROR_NONE && code != ERROR_NOT_FOUND)
        agent_log(agent, "a workload does not follow its ConfigMaps and Secrets: %s", message);
}

static void restart(struct agent *agent, const char *key, uint64_t hlc, uint64_t changed_hlc)
{
    struct brain_object object;
    const struct spec_kind_info *kind = spec_key_kind(key);
    if (!brain_object(agent->brain, key, &object) || object.version.hlc != hlc) {
        configs_look_again(agent);
        return;
    }
    json_t *root = json_loadb((const char *)object.body.data, object.body.size_bytes, 0, NULL);
    json_t *template = template_of(root, kind);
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
    (void)json_object_set_new(annotations, CHANGED, json_sprintf("%" PRIu64, changed_hlc));
    char *text = json_dumps(root, JSON_COMPACT | JSON_SORT_KEYS);
    const struct brain_request request = {.verb = BRAIN_REPLACE,
                                          .key = key,
                                          .body = {(const uint8_t *)text, strlen(text)},
                                          .precondition_hlc = hlc};
    agent_log(agent, "%s restarts: a ConfigMap or Secret of its pods has changed", key);
    host_submit(agent, &request, on_written, agent);
    free(text);
    json_decref(root);
}

void followers_restart(struct agent *agent, const char *namespace_name)
{
    struct restarts *restarts = MEM_NEW(struct restarts);
    restarts->agent = agent;
    restarts->self = agent->identity.id;
    for (int i = 0; i < SPEC_KINDS_COUNT; i++) {
        const struct spec_kind_info *kind = spec_kind_info((enum spec_kind)i);
        char prefix[SPEC_KEY_TEXT_BYTES_MAX];
        /* The others' pods stay as they are: new Jobs of a CronJob take what is new. */
        if (!kind->rolled_out)
            continue;
        (void)spec_key_prefix(kind, namespace_name[0] != '\0' ? namespace_name : NULL, prefix);
        if (restarts->count < RESTARTS_MAX)
            brain_each_object(agent->brain, prefix, consider, restarts);
    }
    for (size_t i = 0; i < restarts->count; i++) {
        restart(agent, restarts->items[i].key, restarts->items[i].hlc,
                restarts->items[i].changed_hlc);
        mem_free(restarts->items[i].key);
    }
    mem_free(restarts);
}
