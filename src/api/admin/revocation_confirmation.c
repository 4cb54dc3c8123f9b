/* /shoal/v1/revocations: finds the nodes that may still accept a revoked user. Each node is asked
 * about its own copy of the state, so the question can be repeated at any time and on any node. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "shoal/deleted_version.h"
#include "shoal/majority.h"
#include "src/api/admin/admin.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/oidc.h"
#include "src/api/auth/oidc_users.h"
#include "src/api/lookup/lookup.h"
#include "src/api/peers/gather.h"

#define NODE_TEXT_BYTES 17

static const char *node_text(uint64_t node, char ret_text[static NODE_TEXT_BYTES])
{
    snprintf(ret_text, NODE_TEXT_BYTES, "%016" PRIx64, node);
    return ret_text;
}

static const char *credential_key(const char *name, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    snprintf(ret_key, MODEL_KEY_TEXT_BYTES_MAX, ACCESS_PREFIX "%.*s", ACCESS_NAME_CHARS_MAX + 1,
             name);
    return ret_key;
}

/* Returns what this node knows of the credential `name`, and of the identity provider's `user`. */
static json_t *present_revocation(struct api *api, const char *name, const char *user)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], node[NODE_TEXT_BYTES];
    return json_pack("{s:s, s:b, s:I}", "node", node_text(relay_self(api), node), "hasCredential",
                     core_get(api->host.core, credential_key(name, key)) != NULL, "userRevoked",
                     (json_int_t)(user[0] != '\0' ? oidc_user_find(api, user).revoked_wall_ms : 0));
}

void revocations_local(struct api_request *request)
{
    respond_json(request, 200,
                 present_revocation(request->api, request_query_text(request, "name"),
                                    request_query_text(request, "user")));
}

/* `state` has the time of the user's revocation, and the set of the nodes that have confirmed. */
static void take_revocation(void *state, const json_t *response)
{
    if (json_is_false(field_at(response, "hasCredential")) &&
        field_number(response, "userRevoked", 0) >= field_number(state, "userRevoked", 0))
        json_object_set_new(field_at(state, "confirmed"), field_text(response, "node"),
                            json_true());
}

static bool has_confirmed(const json_t *state, uint64_t node)
{
    char text[NODE_TEXT_BYTES];
    return json_object_get(field_at(state, "confirmed"), node_text(node, text)) != NULL;
}

static bool have_most_voters_confirmed(const struct core *core, const json_t *state)
{
    struct core_voter voters[CORE_VOTERS_MAX];
    const size_t voters_count = core_voters(core, voters);
    size_t count = 0;
    for (size_t i = 0; i < voters_count; i++)
        count += has_confirmed(state, voters[i].node);
    return voters_count == 0 || 2 * count > voters_count;
}

/* A node that has left or was removed is listed too, because it rejoins when its agent starts. */
static void respond_revocation(void *state, struct api_request *request)
{
    struct core *core = request->api->host.core;
    json_t *names = json_array();
    CORE_MEMBERS_FOREACH (member, core)
        if (!member->banned && !member->superseded && !has_confirmed(state, member->node))
            json_array_append_new(names, present_text(member->record->name));
    respond_json(request, 200,
                 json_pack("{s:s, s:o, s:b}", "kind", "Revocation", "unconfirmed", names,
                           "hasMajority", (int)have_most_voters_confirmed(core, state)));
}

/* Returns true if this node has a record that the credential was revoked or deleted. Its mere
 * absence is not enough: no node has a credential with a misspelled name, so all of them would
 * confirm its revocation. */
static bool knows_revocation(struct api *api, const char *name, const json_t *own)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return !field_true(own, "hasCredential") &&
           (field_number(own, "userRevoked", 0) != 0 ||
            core_deleted_version(api->host.core, credential_key(name, key)) != 0);
}

void revocations_check(struct api_request *request)
{
    static const struct gather_handler handler = {
        .take = take_revocation, .finish = respond_revocation, .free = gather_decref};
    struct api *api = request->api;
    const char *name = request_query_text(request, "name");
    buf_auto_t user = BUF_INIT;
    if (access_is_owner(&request->user))
        oidc_complete_name(api, name, &user);
    json_auto_t *own = present_revocation(api, name, buf_text(&user));
    if (!knows_revocation(api, name, own)) {
        respond_failure(request, 409, "Conflict", NULL,
                        "this node knows of no revocation of that name: see `shoal access list`");
        return;
    }
    struct peer_target target = PEER_TARGET("/shoal/v1/revocations/here");
    peer_target_query(&target, "name", name);
    peer_target_query(&target, "user", buf_text(&user));
    gather(request, target, json_incref(own), &handler,
           json_pack("{s:O, s:{}}", "userRevoked", field_at(own, "userRevoked"), "confirmed"));
}
