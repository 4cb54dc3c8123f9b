/* /shoal/v1/keys: shows and rotates the cluster's keyring. Key material is never returned. */
#include <string.h>

#include "api/host/keys.h"
#include "base/array.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/object/harm.h"
#include "shoal/authority_keys.h"
#include "shoal/data_key.h"
#include "src/api/admin/admin.h"

/* ---- Reading */

struct ring_view {
    struct api *api;
    struct core_key keys[CORE_KEYS_MAX];
    size_t keys_count;
    json_t *confirmed[CORE_KEYS_MAX], *missing[CORE_KEYS_MAX], *sealing[CORE_KEYS_MAX];
    json_t *unreachable;
    bool settled; /* Every live node has the same keys as this one. */
};

static bool add_key(void *context, const struct core_key *key)
{
    struct ring_view *view = context;
    size_t at = view->keys_count++;
    view->keys[at] = *key;
    view->confirmed[at] = json_array();
    view->missing[at] = json_array();
    view->sealing[at] = json_array();
    return true;
}

static bool holds(const struct wire_member *record, uint64_t fingerprint)
{
    for (size_t i = 0; i < record->keys_count; i++)
        if (record->keys[i] == fingerprint)
            return true;
    return false;
}

static void add_holder(struct ring_view *view, const struct core_member *member)
{
    const struct wire_member *record = member->record;
    bool is_live = member->status == CORE_MEMBER_ALIVE || member->status == CORE_MEMBER_SUSPECT;
    if (!is_live) {
        json_array_append_new(view->unreachable, present_text(record->name));
        return;
    }
    view->settled = view->settled && record->keys_count == view->keys_count;
    for (size_t i = 0; i < view->keys_count; i++) {
        uint64_t fingerprint = view->keys[i].fingerprint;
        bool has = holds(record, fingerprint);
        json_array_append_new(has ? view->confirmed[i] : view->missing[i],
                              present_text(record->name));
        if (record->keys_count > 0 && record->keys[0] == fingerprint)
            json_array_append_new(view->sealing[i], present_text(record->name));
        view->settled = view->settled && i < record->keys_count && record->keys[i] == fingerprint;
    }
}

/* Returns the number of CAs, and for how long the newest signing key has been in use. */
static json_t *present_authorities(struct api *api)
{
    struct authority_keys authorities;
    core_authority_keys(api->host.core, &authorities);
    const wall_ms_t now_wall_ms = api_now(api).wall_ms;
    const wall_ms_t used_wall_ms = authorities.count > 0 ? authorities.keys[0].changed >> 16 : 0;
    json_t *json =
        json_pack("{s:I, s:I}", "count", (json_int_t)authorities.count, "signingForMs",
                  (json_int_t)(used_wall_ms < now_wall_ms ? now_wall_ms - used_wall_ms : 0));
    explicit_bzero(&authorities, sizeof(authorities));
    return json;
}

static json_t *present_ring(struct api *api)
{
    struct core *core = api->host.core;
    struct ring_view view = {.api = api, .unreachable = json_array(), .settled = true};
    json_t *keys = json_array();
    core_each_key(core, add_key, &view);
    CORE_MEMBERS_FOREACH (member, core)
        if (core_member_is_counted(core, member))
            add_holder(&view, member);
    for (size_t i = 0; i < view.keys_count; i++)
        json_array_append_new(keys, json_pack("{s:I, s:s, s:o, s:o, s:o, s:o}", "id",
                                              (json_int_t)view.keys[i].id, "state",
                                              view.keys[i].seals  ? "sealing"
                                              : view.keys[i].used ? "opening"
                                                                  : "installed",
                                              "created", present_time(view.keys[i].created_wall_ms),
                                              "confirmed", view.confirmed[i], "missing",
                                              view.missing[i], "sealing", view.sealing[i]));
    return json_pack("{s:s, s:o, s:o, s:o, s:b, s:b}", "kind", "KeyRing", "keys", keys,
                     "authorities", present_authorities(api), "unreachable", view.unreachable,
                     "settled", view.settled && core_other_keys_are_settled(core), "hasOldDataKey",
                     core_data_key_step(core).removable != 0);
}

void keys_list(struct api_request *request)
{
    respond_json(request, 200, present_ring(request->api));
}

/* ---- Rotation steps */

struct step {
    uint8_t key_id;
    bool renewed;
};

static void on_reply(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct api_request *request = request_resume(user);
    if (request == NULL)
        return;
    const struct step *step = request->pending.state;
    if (code != ERROR_NONE) {
        respond_error(request, code, message);
        return;
    }
    json_t *ring = present_ring(request->api);
    json_object_set_new(ring, "id", json_integer(step->key_id));
    json_object_set_new(ring, "renewed", json_boolean(step->renewed));
    respond_json(request, 200, ring);
}

static void submit(struct api_request *request, const struct core_request *core_request,
                   uint8_t key_id, bool renewed)
{
    struct api *api = request->api;
    struct step *step = request_suspend(request, sizeof(*step), (struct pending){.state = NULL});
    *step = (struct step){.key_id = key_id, .renewed = renewed};
    api->host.submit(api->host.context, core_request, on_reply, request_await(request, true));
}

/* ---- The certificate authority */

/* Returns true if a node has been banned since the CA was created. That node could impersonate the
 * API server and any account, so a rotation replaces the CA without an overlap. */
static bool authority_is_exposed(struct api *api)
{
    struct authority_keys authorities;
    wall_ms_t banned_wall_ms = 0;
    CORE_OBJECTS_FOREACH (object, api->host.core, CORE_BAN_PREFIX)
        banned_wall_ms = max_u64(banned_wall_ms, object->version.hlc >> 16);
    core_authority_keys(api->host.core, &authorities);
    const bool is_exposed =
        authorities.count > 0 &&
        authorities.keys[authorities.issuer_index].created_wall_ms <= banned_wall_ms;
    explicit_bzero(&authorities, sizeof(authorities));
    return is_exposed;
}

static bool confirm_lockout(struct api_request *request)
{
    if (authority_is_exposed(request->api))
        respond_harm(
            request, MODEL_HARM_LOCKOUT
            "a banned node has the key of the certificate authority, so the rotation "
            "replaces it, and every kubeconfig file stops working. Afterward, run `shoal "
            "kubeconfig` as root on a node, and `shoal kubeconfig merge --replace` on each "
            "workstation");
    return respond_allows_harm(request);
}

static void renew_authority(struct api_request *request, const struct core_request *given)
{
    struct api *api = request->api;
    struct wire_ring_key key;
    if (!authority_is_exposed(api)) {
        respond_json(request, 200, present_ring(api));
    } else {
        api->host.keys->generate(api->host.context, &key);
        key.purpose = WIRE_KEY_PURPOSE_AUTHORITY;
        const struct core_request core_request = {
            .verb = CORE_KEY_INSTALL, .ring_key = &key, .force = true};
        submit(request, &core_request, 0, true);
    }
    explicit_bzero(&key, sizeof(key));
}

/* Takes one step toward the overlap. "renewed" is false in the response once it has begun. */
static void overlap_authorities(struct api_request *request, const struct core_request *given)
{
    struct api *api = request->api;
    const struct authority_step step = core_authority_step(api->host.core);
    struct wire_ring_key key = {.fingerprint = step.fingerprint};
    const struct core_request core_request = {
        .verb = step.action == AUTHORITY_INSTALL ? CORE_KEY_INSTALL : CORE_KEY_USE,
        .ring_key = &key};
    if (step.action == AUTHORITY_INSTALL)
        api->host.keys->generate(api->host.context, &key);
    key.purpose = WIRE_KEY_PURPOSE_AUTHORITY;
    if (step.action == AUTHORITY_DONE)
        keys_list(request);
    else
        submit(request, &core_request, 0, true);
    explicit_bzero(&key, sizeof(key));
}

static void retire_authorities(struct api_request *request, const struct core_request *given)
{
    const struct wire_ring_key key = {.purpose = WIRE_KEY_PURPOSE_AUTHORITY};
    submit(request, &(struct core_request){.verb = given->verb, .ring_key = &key}, 0, false);
}

/* ---- The data key */

static void reseal(struct api_request *request, const struct core_request *given)
{
    struct wire_ring_key key;
    struct core_request core_request = {.ring_key = &key, .force = true};
    enum reseal_step step = reseal_next(request, &key);
    if (step == RESEAL_INSTALL || step == RESEAL_REMOVE) {
        core_request.verb = step == RESEAL_INSTALL ? CORE_KEY_INSTALL : CORE_KEY_REMOVE;
        submit(request, &core_request, 0, true);
        explicit_bzero(&key, sizeof(key));
    } else if (step != RESEAL_WRITING) {
        json_t *ring = present_ring(request->api);
        json_object_set_new(ring, "renewed", json_boolean(step == RESEAL_WAIT));
        respond_json(request, 200, ring);
    }
}

/* ---- The cluster key */

static void install_cluster_key(struct api_request *request, const struct core_request *given)
{
    struct wire_ring_key key;
    request->api->host.keys->generate(request->api->host.context, &key);
    submit(request, &(struct core_request){.verb = given->verb, .ring_key = &key}, key.id, false);
    explicit_bzero(&key, sizeof(key));
}

static void change_cluster_key(struct api_request *request, const struct core_request *given)
{
    submit(request, given, given->key_id, false);
}

/* ---- Handlers */

static const struct key_action {
    const char *name;
    void (*run)(struct api_request *request, const struct core_request *given);
    enum core_verb verb;
    bool may_lock_out;
} key_actions[] = {
    {"install", install_cluster_key, CORE_KEY_INSTALL, true},
    {"use", change_cluster_key, CORE_KEY_USE, false},
    {"remove", change_cluster_key, CORE_KEY_REMOVE, false},
    {"reseal", reseal, CORE_KEY_INSTALL, false},
    {"renew", renew_authority, CORE_KEY_INSTALL, true},
    {"overlap", overlap_authorities, CORE_KEY_INSTALL, false},
    {"retire", retire_authorities, CORE_KEY_REMOVE, false},
};

void keys_step(struct api_request *request)
{
    const struct key_action *action = NULL;
    const char *name = "", *dry_run = request_query(request, "dryRun");
    json_int_t id = 0;
    int force = 0;
    json_auto_t *json = body_json(request, &ERROR_INIT);
    const bool is_valid =
        json != NULL &&
        json_unpack(json, "{s:s, s?:I, s?:b}", "action", &name, "id", &id, "force", &force) == 0 &&
        id >= 0 && id <= UINT8_MAX;
    for (size_t i = 0; is_valid && i < ARRAY_LENGTH(key_actions); i++)
        if (string_equal(name, key_actions[i].name))
            action = &key_actions[i];
    if (action == NULL)
        respond_failure(request, 400, "BadRequest", NULL,
                        "expected {\"action\": \"install\", \"use\", \"remove\", \"reseal\", "
                        "\"renew\", \"overlap\" or \"retire\", \"id\": 1 to 255, \"force\": true "
                        "or false}");
    else if (action->may_lock_out && !confirm_lockout(request))
        return;
    else if (dry_run != NULL && dry_run[0] != '\0')
        keys_list(request);
    else
        action->run(request, &(struct core_request){
                                 .verb = action->verb, .key_id = (uint8_t)id, .force = force != 0});
}
