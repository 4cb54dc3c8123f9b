#include "src/cli/pods/logs_selection.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/pods/pod_select.h"

int logs_selection_parse(struct logs_selection *selection, const char *typed, struct error *error)
{
    const char *slash = strchr(typed, '/');
    selection->pod = typed;
    if (slash == NULL)
        return 0;
    MEM_AUTO char *word = mem_strndup(typed, (size_t)(slash - typed));
    int result = resource_find_kind(word, &selection->kind, error);
    if (result < 0)
        return -1;
    selection->pod = selection->kind->standalone ? slash + 1 : NULL;
    selection->name = slash + 1;
    if (selection->pod == NULL && selection->kind != &model_kind_pipelinerun &&
        !pod_select_supports(selection->kind))
        return error_set(error, ERROR_INVALID,
                         "specify a pod, workload or service: %s have no containers",
                         selection->kind->plural);
    return 0;
}

void logs_item_fini(struct logs_item *item)
{
    mem_free(item->pod);
    mem_free(item->uid);
    mem_free(item->container);
    mem_free(item->archive);
}

static void clear(struct logs_selection *selection)
{
    for (size_t i = 0; i < selection->count; i++)
        logs_item_fini(&selection->items[i]);
    selection->count = 0;
}

void logs_selection_fini(struct logs_selection *selection)
{
    clear(selection);
    mem_free(selection->items);
}

void logs_selection_add(struct logs_selection *selection, const char *pod, const char *uid,
                        const char *container, const char *archive, int64_t started_wall_ms)
{
    if (selection->container != NULL && !string_equal(selection->container, container))
        return;
    MEM_GROW(selection->items, selection->count, selection->capacity);
    selection->items[selection->count++] =
        (struct logs_item){mem_strdup(pod),     mem_strdup(uid), mem_strdup(container),
                           mem_strdup(archive), started_wall_ms, false};
}

static void take_containers(struct logs_selection *selection, const json_t *pod, const char *list)
{
    JSON_ARRAY_FOREACH (container, json_object_get(json_object_get(pod, "spec"), list))
        logs_selection_add(selection, field_text(pod, "metadata.name"),
                           field_text(pod, "metadata.uid"), field_text(container, "name"), "", 0);
}

static void take_pod(struct logs_selection *selection, const json_t *pod)
{
    const char *phase = field_text(pod, "status.phase");
    bool all = selection->all_containers || selection->container != NULL;
    if (all)
        take_containers(selection, pod, "initContainers");
    take_containers(selection, pod, "containers");
    if (all)
        take_containers(selection, pod, "ephemeralContainers");
    if (!STRING_IS_ONE_OF(phase, "Succeeded", "Failed"))
        selection->is_finished = false;
}

/* Lists the namespace's pods that match the selector, and fetches the workload or Service if one is
 * named. */
static int list_pods(struct client *client, const struct logs_selection *selection,
                     json_t **ret_pods, json_t **ret_object, struct error *error)
{
    buf_auto_t selectors = BUF_INIT;
    if (selection->kind != NULL && resource_get(client, selection->kind, selection->namespace_name,
                                                selection->name, ret_object, error) < 0)
        return -1;
    resource_query(&selectors, "labelSelector", selection->selector);
    return resource_select(client, model_kind_info(MODEL_KIND_POD), selection->namespace_name,
                           buf_text(&selectors), ret_pods, error);
}

int logs_selection_check_count(const struct logs_selection *selection, struct error *error)
{
    size_t count = 0;
    for (size_t i = 0; i < selection->count; i++)
        count += selection->items[i].archive[0] == '\0';
    if (count <= (size_t)selection->count_max)
        return 0;
    return error_set(error, ERROR_LIMIT,
                     "%zu containers match: select fewer, or pass --max-log-requests %zu", count,
                     count);
}

static int check(const struct logs_selection *selection, size_t pods_count, const json_t *object,
                 struct error *error)
{
    if (pods_count == 0 && object != NULL)
        return pod_select_explain(selection->kind, object, selection->name, error);
    if (pods_count == 0)
        return error_set(error, ERROR_NOT_FOUND, "no pod matches the selector %s",
                         selection->selector);
    if (selection->count == 0)
        return error_set(error, ERROR_NOT_FOUND, "container %s not found", selection->container);
    return logs_selection_check_count(selection, error);
}

int logs_select(struct client *client, struct logs_selection *selection, struct error *error)
{
    json_auto_t *pods = NULL, *object = NULL, *pod = NULL;
    size_t count = 0;
    int result = selection->pod != NULL
                     ? resource_get(client, model_kind_info(MODEL_KIND_POD),
                                    selection->namespace_name, selection->pod, &pod, error)
                     : list_pods(client, selection, &pods, &object, error);
    clear(selection);
    /* Only a single pod or a Job can finish. Other workloads keep creating pods. */
    selection->is_finished = result < 0 || selection->pod != NULL ||
                             (selection->kind != NULL && selection->kind->runs_to_completion);
    if (pod != NULL)
        take_pod(selection, pod);
    JSON_ARRAY_FOREACH (one, pods) {
        if (object != NULL && !pod_select_belongs(selection->kind, object, one))
            continue;
        take_pod(selection, one);
        count++;
    }
    if (result == 0)
        result = check(selection, pod != NULL ? 1 : count, object, error);
    return result;
}
