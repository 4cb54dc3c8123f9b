#include "volumeclone.h"

#include <string.h>

#include "base/jsontext.h"
#include "base/memory.h"
#include "claims.h"
#include "jobs.h"
#include "spec/canonical.h"
#include "spec/field.h"
#include "spec/owner.h"
#include "volume/volume.h"
#include "volumereview.h"

#define ARENA_BYTES_MAX ((size_t)64 << 10)
/* PVCs from one manifest arrive together with their sources. */
#define GATHER_MS 100
/* Delay after a failure. A full disk does not recover quickly, and each attempt fills it again. */
#define RETRY_MS 30000

/* The clone in progress; only one runs at a time. Any step may be interrupted, and the next check
 * resumes the work. */
struct clone {
    struct agent *agent;
    struct spec_key key; /* Key of the new PVC. */
    char claim[SPEC_KEY_TEXT_BYTES_MAX];
    char source[SPEC_NAME_CHARS_MAX + 1];
    struct spec_binding binding; /* The binding to create. */
    char *from;                  /* Path of the source's data, or NULL if it is already copied. */
    char *about;
    size_t about_bytes;
    struct error error;
};

static void on_timer(uv_timer_t *timer)
{
    volumeclone_look(timer->data);
}

static void look_soon(struct agent *agent)
{
    if (!agent->closing && !uv_is_active((uv_handle_t *)&agent->clones_timer))
        (void)uv_timer_start(&agent->clones_timer, on_timer, GATHER_MS, 0);
}

static void tell_failure(const struct clone *clone)
{
    char uid[SPEC_UID_TEXT_BYTES];
    agent_log(clone->agent, "cannot create %s as a clone of %s yet: %s", clone->claim,
              clone->source, clone->error.message);
    api_object_event(clone->agent->api, &(struct api_object_event){
                                            .kind = &spec_kind_persistentvolumeclaim,
                                            .namespace_name = clone->key.namespace_name,
                                            .name = clone->key.name,
                                            .uid = spec_uid_format(clone->binding.claim_uid, uid),
                                            .container = "",
                                            .warning = true,
                                            .reason = "ProvisioningFailed",
                                            .message = clone->error.message});
}

static void end(struct clone *clone)
{
    struct agent *agent = clone->agent;
    agent->volume_copying = false;
    if (clone->error.code != ERROR_NONE && !agent->closing) {
        agent->clones_boot_ms = agent_now().boot_ms + RETRY_MS;
        tell_failure(clone);
    }
    look_soon(agent);
    mem_free(clone->from);
    mem_free(clone->about);
    mem_free(clone);
}

/* ---- binding, as src/control/volumes.c does for the first pod of other PVCs */

static void on_told(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct clone *clone = user;
    (void)object;
    if (code != ERROR_NONE)
        (void)error_set(&clone->error, code, "%s", message);
    end(clone);
}

static void tell_all(struct clone *clone)
{
    char key[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key binding;
    size_t size_bytes = 0;
    if (!spec_binding_key(clone->claim, clone->binding.claim_uid, key) ||
        !spec_key_parse(key, &binding)) {
        (void)error_set(&clone->error, ERROR_LIMIT, "the name is too long for a volume");
        end(clone);
        return;
    }
    json_t *json = json_pack("{s:s, s:s, s:{s:s, s:s, s:[o]}, s:o}", "apiVersion", "shoal.dev/v1",
                             "kind", "VolumeBinding", "metadata", "name", binding.name, "namespace",
                             binding.namespace_name, "ownerReferences",
                             spec_owner_reference(&clone->key, clone->binding.claim_uid), "spec",
                             spec_binding_encode(&clone->binding));
    char *text = spec_dump_made(json, &size_bytes);
    const struct brain_request request = {.verb = BRAIN_APPLY,
                                          .key = key,
                                          .body = {(const uint8_t *)text, size_bytes},
                                          .ack = BRAIN_ACK_SHOWN};
    host_submit(clone->agent, &request, on_told, clone);
    mem_free(text);
    json_decref(json);
}

static void on_written(void *user, enum error_code code, const char *message, struct bytes answer)
{
    struct clone *clone = user;
    (void)answer;
    if (code == ERROR_NONE) {
        tell_all(clone);
        return;
    }
    (void)error_set(&clone->error, code, "%s", message);
    end(clone);
}

static void write_register(struct clone *clone, uint64_t sequence)
{
    char name[SPEC_BINDING_REGISTER_BYTES];
    size_t size_bytes = 0;
    json_t *json = spec_binding_encode(&clone->binding);
    char *text = spec_dump_made(json, &size_bytes);
    const struct brain_register_request write = {
        .verb = BRAIN_REGISTER_WRITE, .check_sequence = true, .sequence = sequence};
    const struct brain_request request = {.verb = BRAIN_REGISTER,
                                          .key = spec_binding_register(clone->claim, name),
                                          .body = {(const uint8_t *)text, size_bytes},
                                          .strong = &write};
    host_submit(clone->agent, &request, on_written, clone);
    mem_free(text);
    json_decref(json);
}

/* Returns false if the register has no value. */
static bool decode_answer(struct bytes encoded, struct spec_binding *ret_binding,
                          uint64_t *ret_sequence)
{
    struct wire_arena arena;
    struct wire_register_answer answer = {.records_count = 0};
    json_t *json = NULL;
    wire_arena_init(&arena, ARENA_BYTES_MAX);
    if (wire_register_answer_decode(encoded, &arena, &answer) == WIRE_OK &&
        answer.records_count == 1 && answer.records[0].has_value) {
        const struct wire_register_value *value = &answer.records[0].value;
        json = json_loadb((const char *)value->body.data, value->body.size_bytes, 0, NULL);
        *ret_sequence = value->sequence;
    }
    bool valid = json != NULL && spec_binding_decode(json, ret_binding);
    json_decref(json);
    wire_arena_fini(&arena);
    return valid;
}

/* Returns true if `other` belongs to a duplicate of the PVC that has a volume and therefore becomes
 * current again. */
static bool is_bound_duplicate(const struct clone *clone, const struct spec_binding *other)
{
    char key[SPEC_KEY_TEXT_BYTES_MAX];
    struct brain_object object;
    return !brain_is_deleted(clone->agent->brain, clone->claim, other->claim_uid) &&
           spec_binding_key(clone->claim, other->claim_uid, key) &&
           brain_object(clone->agent->brain, key, &object);
}

static void on_read(void *user, enum error_code code, const char *message, struct bytes answer)
{
    struct clone *clone = user;
    struct spec_binding now;
    uint64_t sequence = 0;
    bool valid = code == ERROR_NONE && decode_answer(answer, &now, &sequence);
    bool same =
        valid && memcmp(now.claim_uid, clone->binding.claim_uid, sizeof(now.claim_uid)) == 0;
    if (code != ERROR_NONE) {
        (void)error_set(&clone->error, code, "%s", message);
        end(clone);
    } else if (same && now.node == clone->binding.node) {
        tell_all(clone);
    } else if (same ||
               (valid && now.claim_created_wall_ms > clone->binding.claim_created_wall_ms)) {
        end(clone); /* Another node was faster, or the PVC was recreated. */
    } else if (valid && is_bound_duplicate(clone, &now)) {
        (void)error_set(&clone->error, ERROR_CONFLICT,
                        "an earlier claim with this name has a volume");
        end(clone);
    } else {
        write_register(clone, sequence);
    }
}

static void begin_binding(struct clone *clone)
{
    char name[SPEC_BINDING_REGISTER_BYTES];
    const struct brain_register_request read = {.verb = BRAIN_REGISTER_READ};
    const struct brain_request request = {
        .verb = BRAIN_REGISTER, .key = spec_binding_register(clone->claim, name), .strong = &read};
    host_submit(clone->agent, &request, on_read, clone);
}

/* ---- copying */

static void copy(void *context)
{
    struct clone *clone = context;
    (void)volume_copy(clone->agent->options->data_dir, clone->binding.volume, clone->from,
                      (struct bytes){(const uint8_t *)clone->about, clone->about_bytes},
                      jobs_closing(clone->agent->jobs), &clone->error);
}

static void on_copied(void *context)
{
    struct clone *clone = context;
    if (clone->error.code != ERROR_NONE || clone->agent->closing)
        end(clone);
    else
        begin_binding(clone);
}

/* ---- finding work */

struct search {
    struct agent *agent;
    struct clone *found;
};

/* Returns the path of the source's data if it is on this node and not being moved, or NULL. The
 * caller frees it. */
static char *find_source(const struct agent *agent, const struct spec_key *claim,
                         const char *source, struct error *error)
{
    struct spec_key key;
    char text[SPEC_KEY_TEXT_BYTES_MAX], binding_key[SPEC_KEY_TEXT_BYTES_MAX];
    struct brain_object object;
    struct spec_binding binding;
    if (!spec_key_set(&key, SPEC_KIND_PERSISTENTVOLUMECLAIM, claim->namespace_name, source) ||
        !brain_object(agent->brain, spec_key_format(&key, text), &object) ||
        !spec_binding_key(text, object.uid, binding_key) ||
        !brain_object(agent->brain, binding_key, &object) ||
        !spec_binding_read(object.body, &binding) || binding.node != agent->identity.id ||
        binding.moving_to != 0)
        return NULL;
    json_t *data = claims_data(agent, text, &binding, error);
    char *path = json_is_string(data) ? mem_strdup(json_text(data)) : NULL;
    json_decref(data);
    return path;
}

static void prepare(struct search *search, const struct brain_object *claim, char *from)
{
    struct agent *agent = search->agent;
    struct clone *clone = MEM_NEW(struct clone);
    char uid[SPEC_UID_TEXT_BYTES];
    *clone = (struct clone){.agent = agent, .from = from, .error = ERROR_INIT};
    (void)spec_key_parse(claim->key, &clone->key);
    (void)snprintf(clone->claim, sizeof(clone->claim), "%s", claim->key);
    clone->binding = (struct spec_binding){.claim_created_wall_ms = claim->created_wall_ms,
                                           .node = agent->identity.id};
    memcpy(clone->binding.claim_uid, claim->uid, sizeof(claim->uid));
    spec_binding_volume_name(claim->uid, clone->binding.volume);
    (void)snprintf(clone->binding.node_name, sizeof(clone->binding.node_name), "%.*s",
                   SPEC_NAMESPACE_CHARS_MAX, agent->name);
    json_t *about =
        json_pack("{s:s, s:s}", "claim", claim->key, "uid", spec_uid_format(claim->uid, uid));
    clone->about = spec_dump_made(about, &clone->about_bytes);
    json_decref(about);
    search->found = clone;
}

/* Prepares a clone and stops the search if this node has work to do for the PVC. */
static bool consider(void *context, const struct brain_object *object)
{
    struct search *search = context;
    const struct agent *agent = search->agent;
    char key[SPEC_KEY_TEXT_BYTES_MAX], volume[SPEC_NAME_CHARS_MAX + 1];
    struct brain_object binding;
    struct spec_claim claim;
    struct spec_key name;
    struct error ignored = ERROR_INIT;
    struct buf path = BUF_INIT;
    /* Few PVCs have a data source, so search for it before parsing. */
    if (memmem(object->body.data, object->body.size_bytes, "\"dataSource", 11) == NULL ||
        !spec_binding_key(object->key, object->uid, key) ||
        brain_object(agent->brain, key, &binding) || !spec_key_parse(object->key, &name) ||
        !spec_claim_decode(object->body, &claim))
        return true;
    spec_binding_volume_name(object->uid, volume);
    bool copied = volume_find(agent->options->data_dir, volume, &path);
    char *from = copied || claim.source[0] == '\0'
                     ? NULL
                     : find_source(agent, &name, claim.source, &ignored);
    if (copied || from != NULL) {
        prepare(search, object, from);
        memcpy(search->found->source, claim.source, strlen(claim.source) + 1);
    }
    spec_claim_fini(&claim);
    buf_fini(&path);
    return search->found == NULL;
}

void volumeclone_look(struct agent *agent)
{
    struct search search = {.agent = agent};
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    bool tidying = agent->volumes_reviewing && !agent->volumes_tidied;
    if (agent->volume_copying || tidying || agent->closing || agent->api == NULL ||
        agent_now().boot_ms < agent->clones_boot_ms)
        return;
    (void)spec_key_prefix(&spec_kind_persistentvolumeclaim, NULL, prefix);
    brain_each_object_after(agent->brain, prefix, agent->clone_last, consider, &search);
    if (search.found == NULL) /* Wrap around. */
        brain_each_object(agent->brain, prefix, consider, &search);
    struct clone *clone = search.found;
    if (clone == NULL)
        return;
    memcpy(agent->clone_last, clone->claim, sizeof(agent->clone_last));
    agent->volume_copying = agent->volumes_tidied = true;
    if (clone->from == NULL) {
        begin_binding(clone);
    } else if (!jobs_start(agent->jobs, copy, on_copied, clone)) {
        (void)error_set(&clone->error, ERROR_UNAVAILABLE, "node %s cannot start a thread",
                        agent->name);
        end(clone);
    }
}

void volumeclone_changed(struct agent *agent, struct bytes key)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    if (key.size_bytes >= sizeof(text))
        return;
    memcpy(text, key.data, key.size_bytes);
    text[key.size_bytes] = '\0';
    const struct spec_kind_info *kind = spec_key_kind(text);
    if (kind == &spec_kind_persistentvolumeclaim || kind == &spec_kind_volumebinding)
        look_soon(agent);
    if (kind == &spec_kind_persistentvolumeclaim || kind == &spec_kind_volumebinding ||
        kind == &spec_kind_persistentvolume)
        volumereview_soon(agent);
}
