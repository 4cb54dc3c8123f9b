/* /shoal/v1/keys/clients: the clients that may fail once the old authority keys are retired. A node
 * cannot see which CAs a client trusts, so the list has all that are older than the new CA.
 * /shoal/v1/keys/clients/here returns the service account tokens that one node has seen. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/units/timestamp.h"
#include "shoal/authority_keys.h"
#include "src/api/admin/admin.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/token_issuer.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/peers/gather.h"

/* Limits the pods that are looked up for one response. */
#define KEY_CLIENTS_SEEN_MAX 2048

struct key_clients {
    struct api *api;
    wall_ms_t used_wall_ms; /* When the new key began to sign. All nodes had its CA by then. */
    json_t *items;
    size_t nodes_count;
};

/* Takes ownership of `reason`. */
static void add_key_client(struct key_clients *clients, const char *kind,
                           const char *namespace_name, const char *name, json_t *reason)
{
    json_array_append_new(clients->items,
                          json_pack("{s:s, s:s, s:s, s:o}", "kind", kind, "namespace",
                                    namespace_name, "name", name, "reason", reason));
}

/* ---- Stored objects */

static void add_old_credential(struct key_clients *clients, const struct store_object *object)
{
    json_auto_t *credential = model_stored_parse(object->body.data, object->body.size_bytes);
    const wall_ms_t ttl_ms = (wall_ms_t)field_number(credential, "ttl", 0) * 1000;
    size_t count = 0, old_count = 0;
    JSON_ARRAY_FOREACH (token, json_object_get(credential, "tokens")) {
        const wall_ms_t ends_wall_ms = (wall_ms_t)field_number(token, "ends", 0);
        const bool is_valid = ends_wall_ms > api_now(clients->api).wall_ms;
        count += is_valid;
        old_count += is_valid && ends_wall_ms <= clients->used_wall_ms + ttl_ms;
    }
    if (old_count > 0)
        add_key_client(
            clients, "Credential", field_text(credential, "namespace"),
            object->key + strlen(ACCESS_PREFIX),
            json_sprintf("%zu of its %zu tokens came with only the old CA", old_count, count));
}

static void add_old_secret(struct key_clients *clients, const struct store_object *object)
{
    struct model_key key;
    /* Helm's releases can take hundreds of MB, which would be read from the disk. */
    if (strstr(object->key, "/sh.helm.release.v1.") == NULL &&
        object->created_wall_ms <= clients->used_wall_ms && secret_is_token(object->body) &&
        model_key_parse(object->key, &key))
        add_key_client(clients, "Secret", key.namespace_name, key.name,
                       json_string("holds an old token; delete it and create it again"));
}

/* ---- The clients that the nodes have seen */

static void add_seen_client(struct key_clients *clients, const json_t *seen)
{
    const char *namespace_name = field_text(seen, "namespace"), *name = field_text(seen, "pod");
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    json_auto_t *pod = name[0] != '\0' ? pods_find(clients->api, namespace_name, name) : NULL;
    if (name[0] != '\0' && pod == NULL)
        return;
    if (field_true(seen, "old"))
        add_key_client(
            clients, pod != NULL ? "Pod" : "ServiceAccount", namespace_name,
            pod != NULL ? name : field_text(seen, "account"),
            json_sprintf("used an old token at %s",
                         timestamp_format((wall_ms_t)field_number(seen, "at", 0), time)));
    /* Timestamps in this format sort by time. */
    else if (strcmp(field_text(pod, "metadata.creationTimestamp"),
                    timestamp_format(clients->used_wall_ms, time)) <= 0)
        add_key_client(
            clients, "Pod", namespace_name, name,
            json_string("is older than the new CA; restart it unless it reloads ca.crt"));
}

/* Keeps the latest sighting of each client. `state` is like a response, and counts them. */
static void merge_seen_clients(void *state, const json_t *response)
{
    json_t *all = json_object_get(state, "clients");
    bool is_truncated = field_true(state, "truncated") || field_true(response, "truncated");
    JSON_OBJECT_FOREACH (key, seen, json_object_get(response, "clients")) {
        const json_t *before = json_object_get(all, key);
        if (before == NULL && json_object_size(all) == KEY_CLIENTS_SEEN_MAX)
            is_truncated = true;
        else if (field_number(seen, "at", 0) > field_number(before, "at", 0))
            json_object_set(all, key, seen);
    }
    json_object_set_new(state, "truncated", json_boolean(is_truncated));
    json_object_set_new(state, "nodes", json_integer(field_number(state, "nodes", 0) + 1));
}

/* ---- Handlers */

static void respond_key_clients(void *state, struct api_request *request)
{
    struct key_clients clients = {.api = request->api, .items = json_array()};
    struct core *core = request->api->host.core;
    struct authority_keys authorities;
    core_authority_keys(core, &authorities);
    if (authorities.count > 1) {
        clients.used_wall_ms = authorities.keys[0].changed >> 16;
        CORE_MEMBERS_FOREACH (member, core)
            clients.nodes_count += core_member_is_counted(core, member);
        CORE_OBJECTS_FOREACH (object, core, ACCESS_PREFIX)
            add_old_credential(&clients, object);
        CORE_OBJECTS_FOREACH (object, core, MODEL_KEY_PREFIX(&model_kind_secret, NULL))
            add_old_secret(&clients, object);
        JSON_OBJECT_FOREACH (key, seen, json_object_get(state, "clients"))
            add_seen_client(&clients, seen);
    }
    explicit_bzero(&authorities, sizeof(authorities));
    const bool is_complete = !field_true(state, "truncated") &&
                             (size_t)field_number(state, "nodes", 0) >= clients.nodes_count;
    respond_json(request, 200,
                 json_pack("{s:s, s:o, s:b}", "kind", "KeyClientList", "items", clients.items,
                           "complete", (int)is_complete));
}

void key_clients_list(struct api_request *request)
{
    static const struct gather_handler handler = {
        .take = merge_seen_clients, .finish = respond_key_clients, .free = gather_decref};
    gather(request, PEER_TARGET("/shoal/v1/keys/clients/here"),
           issuer_present_clients(request->api), &handler, json_pack("{s:{}}", "clients"));
}

void key_clients_local(struct api_request *request)
{
    respond_json(request, 200, issuer_present_clients(request->api));
}
