#include "pod_object.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "configs.h"
#include "model/kind.h"
#include "pod_status.h"
#include "pod_table.h"
#include "runtime/runtime.h"
#include "shoal/pod_objects.h"

struct search {
    struct agent *agent;
    const uint8_t *pod_uid; /* NULL to find any pod on this node. */
    struct agent_pod *found;
};

static bool consider(struct search *search, const uint8_t pod_uid[static 16])
{
    if (search->pod_uid == NULL || memcmp(search->pod_uid, pod_uid, 16) == 0)
        search->found = agent_pod_find(search->agent, pod_uid);
    return search->found == NULL;
}

static bool consider_assignment(void *context, const struct wire_assignment *assignment)
{
    return consider(context, assignment->pod_uid);
}

/* Returns the local pod that the object describes, or NULL. The object has the UID of that pod, or
 * is the pod's workload. */
static struct agent_pod *pod_of(struct agent *agent, const struct core_object *object,
                                const uint8_t *pod_uid)
{
    struct search search = {.agent = agent, .pod_uid = pod_uid};
    if (consider(&search, object->uid))
        core_each_assignment_of(agent->core, object->uid, consider_assignment, &search);
    return search.found;
}

void pod_object_read(struct agent *agent, const struct podspec_place *place,
                     struct podspec *podspec)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object object;
    struct error ignored = ERROR_INIT;
    (void)snprintf(key, sizeof(key), "%s/%s", model_kind_pod.plural, place->key);
    if (!core_object(agent->core, key, &object) || pod_of(agent, &object, place->uid) == NULL ||
        model_pod_decode(object.body, &podspec->object, &ignored) < 0)
        return;
    podspec_format_uid(object.uid, podspec->object_uid);
    podspec->spec.labels = podspec->object.labels;
    podspec->spec.annotations = podspec->object.annotations;
    podspec->spec.active_deadline_seconds = podspec->object.active_deadline_seconds;
}

/* Appends the pod's template, or a Pod that was built from it. */
static void read_template(struct agent *agent, const struct wire_assignment *assignment,
                          const char *key, struct buf *body)
{
    const struct agent_pod *pod = agent_pod_find(agent, assignment->pod_uid);
    struct core_object object;
    if (pod != NULL && pod->body.size_bytes > 0)
        buf_append(body, pod->body.data, pod->body.size_bytes);
    else if (core_object(agent->core, key, &object) &&
             pod_of(agent, &object, assignment->pod_uid) != NULL)
        buf_append(body, object.body.data, object.body.size_bytes);
    else
        (void)core_pod_mirror(agent->core, assignment, body);
}

struct podspec *pod_object_describe_uid(struct agent *agent, const uint8_t uid[static 16],
                                        const char *name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct buf body = BUF_INIT;
    struct error ignored = ERROR_INIT;
    const struct wire_assignment *assignment = core_assignment_of_pod(agent->core, uid);
    if (assignment == NULL || assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING)
        return NULL;
    (void)snprintf(key, sizeof(key), "%s/%s", model_kind_pod.plural, name);
    read_template(agent, assignment, key, &body);
    struct podspec *podspec =
        body.size_bytes > 0 ? podspec_new((struct bytes){body.data, body.size_bytes}, &ignored)
                            : NULL;
    if (podspec != NULL)
        pod_object_read(agent, &(struct podspec_place){.uid = uid, .key = name}, podspec);
    buf_fini(&body);
    return podspec;
}

struct podspec *pod_object_describe(struct agent *agent, const struct runtime_pod *running)
{
    char name[MODEL_NAMESPACE_CHARS_MAX + MODEL_NAME_CHARS_MAX + 2];
    uint8_t uid[16];
    pod_id_parse(running->id, uid);
    (void)snprintf(name, sizeof(name), "%s/%s", running->namespace_name, running->name);
    return pod_object_describe_uid(agent, uid, name);
}

static bool apply(void *context, const struct core_object *object)
{
    struct agent *agent = context;
    const struct agent_pod *pod = pod_of(agent, object, NULL);
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct model_pod spec;
    struct error ignored = ERROR_INIT;
    if (pod == NULL)
        return true;
    configs_refresh(agent);
    if (!pod->in_runtime || model_pod_decode(object->body, &spec, &ignored) < 0)
        return true;
    pod_id_format(pod->uid, id);
    runtime_shorten_deadline(agent->runtime, id, (uint64_t)spec.active_deadline_seconds * 1000);
    model_pod_fini(&spec);
    return true;
}

void pod_object_changed(struct agent *agent, const char *key)
{
    struct core_object object;
    if (core_object(agent->core, key, &object))
        (void)apply(agent, &object);
}

void pod_object_apply_all(struct agent *agent)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    core_each_object(agent->core, model_key_prefix(&model_kind_pod, NULL, prefix), apply, agent);
}
