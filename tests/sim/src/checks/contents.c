#include "tests/sim/src/checks/contents.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"
#include "tests/sim/src/workloads/http_client.h"

#define COMPARED_NODES_MAX 3
#define RESPONSE_MS        10
#define SPREAD_MS          2000

static const char *version_key(const json_t *item, char key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    snprintf(key, MODEL_KEY_TEXT_BYTES_MAX, "%s/%s/%s", field_text(item, "metadata.name"),
             field_text(item, "metadata.uid"), field_text(item, "metadata.resourceVersion"));
    return key;
}

void contents_check_list(struct sim *sim, const json_t *list, json_t *contents)
{
    const json_t *items = json_object_get(list, "items");
    for (size_t i = 0; i < json_array_size(items); i++) {
        json_t *item = json_array_get(items, i);
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        const json_t *known = json_object_get(contents, version_key(item, key));
        if (known == NULL)
            json_object_set(contents, key, item);
        if (known == NULL || json_equal(known, item))
            continue;
        if (sim->options.trace) {
            (void)json_dumpf(known, stdout, JSON_COMPACT);
            putchar('\n');
            (void)json_dumpf(item, stdout, JSON_COMPACT);
            putchar('\n');
        }
        sim_break(sim, "invariant 180: %s of a %s has two contents at %s",
                  field_text(item, "metadata.name"), field_text(list, "kind"),
                  field_text(item, "metadata.resourceVersion"));
    }
}

/* Returns the lists of a collection on the first few nodes, which are requested at once. */
static json_t *list_on_nodes(struct sim *sim, const char *target)
{
    struct sim_http requests[COMPARED_NODES_MAX] = {{.on_done = NULL}};
    json_t *lists = json_array();
    for (uint32_t i = 0; i < COMPARED_NODES_MAX && i < sim->options.nodes; i++)
        if (sim->nodes[i].core != NULL)
            sim_http_send(sim, &requests[i], &sim->nodes[i],
                          &(struct sim_http_request){.method = "GET", .target = target});
    (void)sim_run_until(sim, sim->now_ms + RESPONSE_MS);
    for (size_t i = 0; i < COMPARED_NODES_MAX; i++) {
        if (requests[i].response.status == 200)
            json_array_append_new(lists, sim_http_json(&requests[i]));
        sim_http_reset(&requests[i]);
    }
    return lists;
}

/* Removes the statuses from the lists. Returns true if two of one object have differed. */
static bool take_statuses(json_t *lists)
{
    json_auto_t *statuses = json_object();
    bool differ = false;
    JSON_ARRAY_FOREACH (list, lists)
        JSON_ARRAY_FOREACH (item, field_at(list, "items")) {
            char key[MODEL_KEY_TEXT_BYTES_MAX];
            json_t *status = json_object_get(item, "status");
            const json_t *known = json_object_get(statuses, version_key(item, key));
            status = status != NULL ? status : json_null();
            differ = differ || (known != NULL && !json_equal(known, status));
            json_object_set(statuses, key, status);
            json_object_del(item, "status");
        }
    return differ;
}

static void check_lists(struct sim *sim, const json_t *lists)
{
    json_auto_t *contents = json_object();
    JSON_ARRAY_FOREACH (list, lists)
        contents_check_list(sim, list, contents);
}

/* A CronJob keeps creating Jobs after the nodes have agreed, and the status of a new one differs
 * until its records have spread. Statuses therefore get one more chance, and nothing else does. */
static void compare_nodes(struct sim *sim, const char *target)
{
    json_auto_t *lists = list_on_nodes(sim, target);
    const bool statuses_differ = take_statuses(lists);
    check_lists(sim, lists);
    if (!statuses_differ)
        return;
    (void)sim_run_until(sim, sim->now_ms + SPREAD_MS);
    json_auto_t *later = list_on_nodes(sim, target);
    check_lists(sim, later);
}

void contents_check_all(struct sim *sim)
{
    for (int i = 0; i < MODEL_KINDS_COUNT; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        char target[128];
        if (kind->is_custom || kind->unreplicated)
            continue;
        TEXT_FORMAT(target, "/%s/%s/%s%s", kind->group[0] != '\0' ? "apis" : "api",
                    kind->api_version, kind->namespaced ? "namespaces/default/" : "", kind->plural);
        compare_nodes(sim, target);
    }
}

static bool decode_live_object(struct bytes record, struct wire_object *ret_object)
{
    struct wire_arena arena;
    wire_arena_init(&arena, 1); /* Objects have no lists. */
    enum wire_verdict verdict = wire_object_decode(record, &arena, ret_object);
    wire_arena_fini(&arena);
    return verdict == WIRE_OK && !ret_object->deleted;
}

static bool has_older_content(const struct wire_object *a, const struct wire_object *b)
{
    return (a->has_original ? a->original : a->version).hlc <
           (b->has_original ? b->original : b->version).hlc;
}

void contents_check_replacement(struct sim *sim, const struct sim_node *node, struct bytes before,
                                struct bytes after)
{
    struct wire_object old, new;
    const char *problem = NULL;
    if (!decode_live_object(before, &old) || !decode_live_object(after, &new) ||
        memcmp(old.uid, new.uid, sizeof(old.uid)) != 0 || old.precedence != new.precedence)
        return;
    const bool is_child = new.parent.hlc == old.version.hlc && new.parent.node == old.version.node;
    if (has_older_content(&new, &old))
        problem = "has returned to an older content";
    else if (is_child && bytes_equal(old.body, new.body) && has_older_content(&old, &new))
        problem = "was written again as if it had changed";
    if (problem != NULL)
        sim_break(sim, "invariant 179: at m%u, %.*s %s", node->index, (int)new.key.size_bytes,
                  (const char *)new.key.data, problem);
}

void contents_check_log(struct sim *sim, const char *line)
{
    static const char prefix[] = "ConflictLost: the write of ";
    const struct model_kind_info *kind =
        string_has_prefix(line, prefix) ? model_key_kind(line + sizeof(prefix) - 1) : NULL;
    if (kind != NULL && !kind->writable)
        sim_break(sim, "invariant 180: no user can write this object: %s", line);
}
