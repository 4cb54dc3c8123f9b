#include "logs_choice.h"

#include <string.h>

#include "base/memory.h"
#include "pod_choice.h"
#include "resource.h"
#include "spec/field.h"

int logs_choice_parse(struct logs_choice *choice, const char *typed, struct error *error)
{
    const char *slash = strchr(typed, '/');
    choice->pod = typed;
    if (slash == NULL)
        return 0;
    char *word = mem_strndup(typed, (size_t)(slash - typed));
    int result = resource_find_kind(word, &choice->kind, error);
    mem_free(word);
    if (result < 0)
        return -1;
    choice->pod = choice->kind->kind == SPEC_KIND_POD ? slash + 1 : NULL;
    choice->name = slash + 1;
    if (choice->pod == NULL && !pod_choice_is_for(choice->kind))
        return error_set(error, ERROR_INVALID,
                         "specify a pod, workload or service: %s have no containers",
                         choice->kind->plural);
    return 0;
}

static void clear(struct logs_choice *choice)
{
    for (size_t i = 0; i < choice->count; i++) {
        mem_free(choice->items[i].pod);
        mem_free(choice->items[i].container);
    }
    choice->count = 0;
}

void logs_choice_fini(struct logs_choice *choice)
{
    clear(choice);
    mem_free(choice->items);
}

static void take_containers(struct logs_choice *choice, const json_t *pod, const char *list)
{
    const json_t *containers = json_object_get(json_object_get(pod, "spec"), list);
    for (size_t i = 0; i < json_array_size(containers); i++) {
        const char *name = field_text(json_array_get(containers, i), "name");
        if (choice->container != NULL && strcmp(choice->container, name) != 0)
            continue;
        MEM_GROW(choice->items, choice->count, choice->capacity);
        choice->items[choice->count++] =
            (struct logs_item){mem_strdup(field_text(pod, "metadata.name")), mem_strdup(name)};
    }
}

static void take_pod(struct logs_choice *choice, const json_t *pod)
{
    const char *phase = field_text(pod, "status.phase");
    bool all = choice->all_containers || choice->container != NULL;
    if (all)
        take_containers(choice, pod, "initContainers");
    take_containers(choice, pod, "containers");
    if (all)
        take_containers(choice, pod, "ephemeralContainers");
    if (strcmp(phase, "Succeeded") != 0 && strcmp(phase, "Failed") != 0)
        choice->is_over = false;
}

/* Lists the namespace's pods that match the selector, and fetches the workload or Service if one is
 * named. */
static int list_pods(struct client *client, const struct logs_choice *choice, json_t **ret_pods,
                     json_t **ret_object, struct error *error)
{
    struct buf selectors = BUF_INIT;
    if (choice->kind != NULL && resource_get(client, choice->kind, choice->namespace_name,
                                             choice->name, ret_object, error) < 0)
        return -1;
    if (choice->selector != NULL) {
        buf_append_text(&selectors, "labelSelector=");
        resource_escape(&selectors, choice->selector);
        buf_append_byte(&selectors, '&');
    }
    int result = resource_select(client, spec_kind_info(SPEC_KIND_POD), choice->namespace_name,
                                 buf_text(&selectors), ret_pods, error);
    buf_fini(&selectors);
    return result;
}

static int check(const struct logs_choice *choice, size_t pods_count, const json_t *object,
                 struct error *error)
{
    if (pods_count == 0 && object != NULL)
        return pod_choice_explain(choice->kind, object, choice->name, error);
    if (pods_count == 0)
        return error_set(error, ERROR_NOT_FOUND, "no pod matches the selector %s",
                         choice->selector);
    if (choice->count == 0)
        return error_set(error, ERROR_NOT_FOUND, "container %s not found", choice->container);
    if (choice->count > (size_t)choice->count_max)
        return error_set(error, ERROR_LIMIT,
                         "%zu containers match: select fewer, or pass --max-log-requests %zu",
                         choice->count, choice->count);
    return 0;
}

int logs_choose(struct client *client, struct logs_choice *choice, struct error *error)
{
    json_t *pods = NULL, *object = NULL, *pod = NULL;
    size_t count = 0;
    int result = choice->pod != NULL
                     ? resource_get(client, spec_kind_info(SPEC_KIND_POD), choice->namespace_name,
                                    choice->pod, &pod, error)
                     : list_pods(client, choice, &pods, &object, error);
    clear(choice);
    /* A Job or a single pod finishes, whereas other workloads keep creating pods. */
    choice->is_over = result < 0 || choice->pod != NULL ||
                      (choice->kind != NULL && choice->kind->kind == SPEC_KIND_JOB);
    if (pod != NULL)
        take_pod(choice, pod);
    for (size_t i = 0; i < json_array_size(pods); i++) {
        const json_t *one = json_array_get(pods, i);
        if (object != NULL && !pod_choice_belongs(choice->kind, object, one))
            continue;
        take_pod(choice, one);
        count++;
    }
    if (result == 0)
        result = check(choice, pod != NULL ? 1 : count, object, error);
    json_decref(pod);
    json_decref(pods);
    json_decref(object);
    return result;
}
