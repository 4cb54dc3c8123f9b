/* Adds the logs of deleted pods and earlier restarts to a selection (GET /shoal/v1/logs). */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/pods/logs_selection.h"

struct history {
    struct client *client;
    struct logs_selection *selection;
    struct buf path; /* Of the listing; ends with '&'. */
    const char *scope;
    size_t current_count; /* The first items of the selection, which are those of the pod list. */
};

static int append_service_selector(struct history *history, struct error *error)
{
    const struct logs_selection *selection = history->selection;
    json_auto_t *service = NULL;
    buf_auto_t text = BUF_INIT;
    if (resource_get(history->client, selection->kind, selection->namespace_name, selection->name,
                     &service, error) < 0)
        return -1;
    JSON_OBJECT_FOREACH (key, value, field_at(service, "spec.selector"))
        buf_printf(&text, "%s%s=%s", text.size_bytes > 0 ? "," : "", key, json_text(value));
    int result = text.size_bytes > 0 ? 0
                                     : error_set(error, ERROR_NOT_FOUND,
                                                 "the service %s has no selector", selection->name);
    resource_query(&history->path, "labelSelector", buf_text(&text));
    return result;
}

static int build_path(struct history *history, const char *query, struct error *error)
{
    const struct logs_selection *selection = history->selection;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    buf_printf(&history->path, "/shoal/v1/logs?%s", query);
    resource_query(&history->path, "namespace", selection->namespace_name);
    if (selection->pod != NULL)
        resource_query(&history->path, "pod", selection->pod);
    else if (selection->selector != NULL)
        resource_query(&history->path, "labelSelector", selection->selector);
    else if (selection->kind->routes_to_pods)
        return append_service_selector(history, error);
    else if (model_key_set(&key, selection->kind->kind, selection->namespace_name, selection->name))
        resource_query(&history->path, "owner", model_key_format(&key, text));
    else
        return error_set(error, ERROR_INVALID, "invalid name '%.100s'", selection->name);
    return 0;
}

static struct logs_item *find_current(const struct history *history, const char *pod,
                                      const char *container)
{
    struct logs_item *items = history->selection->items;
    for (size_t i = 0; i < history->current_count; i++)
        if (string_equal(items[i].pod, pod) && string_equal(items[i].container, container))
            return &items[i];
    return NULL;
}

static void remove_current(struct history *history, struct logs_item *item)
{
    struct logs_selection *selection = history->selection;
    logs_item_fini(item);
    selection->count--;
    history->current_count--;
    memmove(item, item + 1, (size_t)(selection->items + selection->count - item) * sizeof(*item));
}

static void take_containers(struct history *history, const json_t *item, const char *list,
                            const char *archive)
{
    const json_t *names = json_object_get(item, list);
    const char *pod = field_text(item, "pod"), *uid = field_text(item, "uid");
    JSON_ARRAY_FOREACH (entry, names) {
        const char *name = json_text(entry);
        struct logs_item *current = find_current(history, pod, name);
        if (current != NULL && archive[0] == '\0') {
            current->is_live = true;
            continue;
        }
        /* After a reboot, a pod runs again with the UID of its archive. */
        if (current != NULL && !current->is_live && field_true(item, "removed") &&
            string_equal(current->uid, uid))
            remove_current(history, current); /* The pod was deleted just now. */
        logs_selection_add(history->selection, pod, uid, name, archive,
                           field_number(item, "startedMs", 0));
    }
}

static void take_page(struct history *history, const json_t *page)
{
    buf_auto_t archive = BUF_INIT;
    JSON_ARRAY_FOREACH (item, json_object_get(page, "items")) {
        buf_clear(&archive);
        if (field_text(item, "archive")[0] != '\0') {
            resource_query(&archive, "archive", field_text(item, "archive"));
            resource_query(&archive, "node", field_text(page, "node"));
            resource_query(&archive, "scope", history->scope);
        }
        take_containers(history, item, "containers", buf_text(&archive));
        if (history->selection->all_containers || history->selection->container != NULL)
            take_containers(history, item, "otherContainers", buf_text(&archive));
    }
}

/* Takes a node's first page, and requests the others. A node that fails causes only a warning. */
static void take_pages(struct history *history, json_t *first, FILE *err)
{
    struct error error = ERROR_INIT;
    json_t *page = json_incref(first);
    buf_auto_t path = BUF_INIT;
    int result = 0;
    while (result == 0) {
        take_page(history, page);
        if (json_object_get(page, "continue") == NULL)
            break;
        buf_clear(&path);
        buf_append_text(&path, buf_text(&history->path));
        resource_query(&path, "node", field_text(page, "node"));
        resource_query(&path, "scope", history->scope);
        resource_query(&path, "continue", field_text(page, "continue"));
        json_decref(page);
        page = NULL;
        result = client_get(history->client, buf_text(&path), &page, &error);
    }
    if (result < 0)
        fprintf(err, "shoal: some logs of one node may be missing: %s\n", error.message);
    json_decref(page);
}

static int list_logs(struct history *history, FILE *err, struct error *error)
{
    json_auto_t *list = NULL;
    int result = client_get(history->client, buf_text(&history->path), &list, error);
    const json_t *pages = json_object_get(list, "pages"),
                 *missing = json_object_get(list, "unavailable");
    history->scope = field_text(list, "scope");
    JSON_ARRAY_FOREACH (page, pages)
        take_pages(history, page, err);
    JSON_ARRAY_FOREACH (item, missing)
        fprintf(err, "shoal: node %s did not respond, so its logs may be missing\n",
                json_text(item));
    return result;
}

static int compare_starts(const void *a, const void *b)
{
    const struct logs_item *left = a, *right = b;
    return (left->started_wall_ms > right->started_wall_ms) -
           (left->started_wall_ms < right->started_wall_ms);
}

int logs_select_history(struct client *client, struct logs_selection *selection, const char *query,
                        FILE *err, struct error *error)
{
    struct history history = {.client = client, .selection = selection};
    struct error absence = ERROR_INIT;
    /* Find the current pods first. One that is deleted meanwhile is then listed as an archive. */
    bool is_absent = logs_select(client, selection, &absence) < 0;
    if (is_absent && absence.code != ERROR_NOT_FOUND) {
        *error = absence;
        return -1;
    }
    history.current_count = selection->count;
    int result = build_path(&history, query, error) < 0 ? -1 : list_logs(&history, err, error);
    buf_fini(&history.path);
    if (result < 0)
        return -1;
    if (selection->count == 0) {
        *error = absence;
        return -1;
    }
    ARRAY_SORT(selection->items, selection->count, compare_starts);
    return logs_selection_check_count(selection, error);
}
