/* Finds out whether any node still receives packets from one that seems to be off.
 *
 * A node that can send but not receive is declared dead, although its pods keep running. Its
 * packets show that an administrator who confirms it as off is mistaken (docs/adr/0307). */
#include <inttypes.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "model/object/volume_policy.h"
#include "src/api/nodes/nodes.h"
#include "src/api/peers/gather.h"

/* Returns this node's name, and the IDs of the members with that name or ID that it has heard. */
static json_t *present_heard(struct api *api, const char *text)
{
    json_t *ids = json_array();
    CORE_MEMBERS_FOREACH (member, api->host.core) {
        char id[17];
        TEXT_FORMAT(id, "%016" PRIx64, member->node);
        if (member->self ||
            (!bytes_equal_string(member->record->name, text) && !string_equal(id, text)))
            continue;
        const boot_ms_t heard_boot_ms = member->last_heard_boot_ms;
        if (heard_boot_ms != 0 && api_now(api).boot_ms < heard_boot_ms + MODEL_LEASE_QUIET_MS)
            json_array_append_new(ids, json_string(id));
    }
    return json_pack("{s:s, s:o}", "node", api->host.node_name, "heard", ids);
}

void nodes_heard_local(struct api_request *request)
{
    respond_json(request, 200, present_heard(request->api, request_query_text(request, "node")));
}

/* A reinstalled node may be running under the same name. It is not the one that is confirmed. */
static bool has_silent_member(const struct core *core, const json_t *ids)
{
    JSON_ARRAY_FOREACH (id, ids) {
        struct core_member member;
        uint64_t node = 0;
        (void)model_node_id_parse(json_text(id), SIZE_MAX, &node);
        if (core_member(core, node, &member) && !member.self &&
            member.status != CORE_MEMBER_ALIVE && member.status != CORE_MEMBER_SUSPECT)
            return true;
    }
    return false;
}

/* Returns a new list of the live nodes that are too slow or too old to have responded. */
static json_t *list_unanswered(const struct core *core, const json_t *responses)
{
    json_t *names = json_array();
    CORE_MEMBERS_FOREACH (member, core) {
        const struct bytes name = member->record->name;
        json_auto_t *text = json_stringn((const char *)name.data, name.size_bytes);
        if (!member->self && member->status == CORE_MEMBER_ALIVE &&
            field_find(responses, "node", json_text(text)) == NULL)
            json_array_append(names, text);
    }
    return names;
}

static void respond_heard(void *responses, struct api_request *request)
{
    json_t *names = json_array();
    JSON_ARRAY_FOREACH (response, responses)
        if (has_silent_member(request->api->host.core, field_at(response, "heard")))
            json_array_append(names, field_at(response, "node"));
    respond_json(request, 200,
                 json_pack("{s:o, s:o}", "heardBy", names, "notChecked",
                           list_unanswered(request->api->host.core, responses)));
}

void nodes_heard_handle(struct api_request *request)
{
    static const struct gather_handler handler = {
        .take = gather_append, .finish = respond_heard, .free = gather_decref};
    const char *text = request_query_text(request, "node");
    struct peer_target target = PEER_TARGET("/shoal/v1/heard/here");
    peer_target_query(&target, "node", text);
    gather(request, target, present_heard(request->api, text), &handler, json_array());
}
