/* /shoal/v1/bans and /shoal/v1/nodes/NAME/ban: lists, adds and removes node bans. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "src/api/admin/admin.h"
#include "src/api/request/pending.h"

/* ---- Reading */

void bans_list(struct api_request *request)
{
    json_t *items = json_array();
    CORE_OBJECTS_FOREACH (object, request->api->host.core, CORE_BAN_PREFIX) {
        json_t *item = model_stored_parse(object->body.data, object->body.size_bytes);
        if (item == NULL)
            continue;
        json_object_set_new(item, "since", present_time(object->version.hlc >> 16));
        json_array_append_new(items, item);
    }
    respond_json(request, 200, json_pack("{s:s, s:o}", "kind", "BanList", "items", items));
}

/* ---- Finding a member or banned node by name or ID */

struct search {
    const char *text;
    uint64_t id; /* `text` parsed as a node ID, or 0. */
    uint64_t node;
    char name[256];
    size_t count;
    bool is_current; /* `node` has not left, and has not been banned or removed. */
};

static void match_member(struct search *search, const struct core_member *member)
{
    const struct wire_member *record = member->record;
    if (!bytes_equal_string(record->name, search->text) && member->node != search->id)
        return;
    /* A name that has been reused means the node that has it now. */
    const bool is_current = member->status != CORE_MEMBER_LEFT;
    if (search->is_current && !is_current)
        return;
    search->count = is_current == search->is_current ? search->count + 1 : 1;
    search->is_current = is_current;
    search->node = member->node;
    TEXT_FORMAT(search->name, "%.*s", BYTES_ARGS(record->name));
}

static void match_ban(struct search *search, const struct store_object *object)
{
    json_auto_t *item = model_stored_parse(object->body.data, object->body.size_bytes);
    const char *name = json_string_value(json_object_get(item, "name"));
    uint64_t node = core_ban_node(object->key);
    if (node == search->id || (name != NULL && string_equal(name, search->text))) {
        search->count++;
        search->node = node;
        TEXT_COPY(search->name, string_or_empty(name));
    }
}

/* Searches the members and the bans, and the second only if the first has no match. Sends an error
 * response and returns false unless exactly one node matches. */
static bool find(struct api_request *request, const char *text, bool bans_first,
                 struct search *ret_search)
{
    struct core *core = request->api->host.core;
    char *end = NULL;
    *ret_search = (struct search){.text = text};
    if (strlen(text) == 16)
        ret_search->id = strtoull(text, &end, 16);
    if (end != NULL && *end != '\0')
        ret_search->id = 0;
    if (!bans_first)
        CORE_MEMBERS_FOREACH (member, core)
            match_member(ret_search, member);
    if (ret_search->count == 0)
        CORE_OBJECTS_FOREACH (object, core, CORE_BAN_PREFIX)
            match_ban(ret_search, object);
    if (ret_search->count == 0 && bans_first)
        CORE_MEMBERS_FOREACH (member, core)
            match_member(ret_search, member);
    if (ret_search->count == 1)
        return true;
    if (ret_search->count == 0)
        respond_failure(request, 404, "NotFound", NULL,
                        "no node has the name or ID '%s' (an ID has 16 hex digits)", text);
    else
        respond_failure(request, 409, "Conflict", NULL,
                        "%zu nodes are named '%s': specify one by its ID (see shoal gossip status)",
                        ret_search->count, text);
    return false;
}

/* ---- Writing */

static void submit(struct api_request *request, enum core_verb verb, uint64_t node,
                   struct bytes body)
{
    char key[64];
    TEXT_FORMAT(key, CORE_BAN_PREFIX "%016" PRIx64, node);
    const struct core_request core_request = {.verb = verb, .key = key, .body = body};
    pending_submit(request, &core_request, bans_list);
}

void bans_put(struct api_request *request)
{
    struct api *api = request->api;
    struct search search;
    struct core_member member;
    char id[17];
    const char *reason = request_query(request, "reason");
    if (!find(request, request->name, false, &search))
        return;
    if (core_member(api->host.core, search.node, &member) && member.self) {
        respond_failure(request, 409, "Conflict", NULL,
                        "a node cannot ban itself: run the command on another node");
        return;
    }
    TEXT_FORMAT(id, "%016" PRIx64, search.node);
    json_auto_t *json = json_pack("{s:s, s:s, s:s, s:s}", "by", api->host.node_name, "name",
                                  search.name, "node", id, "reason", string_or_empty(reason));
    char *text = json != NULL ? json_dump_text(json, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
    if (text == NULL || strlen(text) > 4096)
        respond_failure(request, 422, "Invalid", NULL,
                        "the reason is too long or is not valid UTF-8");
    else
        submit(request, CORE_APPLY, search.node, bytes_of_string(text));
    free(text);
}

void bans_delete(struct api_request *request)
{
    const char *name = request->name;
    struct search search;
    if (!find(request, name, true, &search))
        return;
    if (!core_is_banned(request->api->host.core, search.node))
        respond_failure(request, 404, "NotFound", NULL, "%s is not banned", name);
    else
        submit(request, CORE_DELETE, search.node, (struct bytes){.data = NULL});
}
