#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "core_internal.h"
#include "model/object/binding_register.h"

/* After the last outdated node is gone, wait this long before creating registers under the current
 * keys. Nodes that have not noticed yet still use the legacy keys, and a PVC must not get both. */
#define SWITCH_MS 5000

struct lookup {
    uint64_t id; /* The request ID of the register read. */
    struct register_request request;
    uint8_t body[REGISTER_BODY_BYTES_MAX]; /* The body of `request`. */
    struct model_binding_keys keys;
    /* If true, look up the current key and fall back to the legacy key. If false, the reverse. */
    bool mixed;

    bool responded;
    struct register_result result; /* Points into the two buffers below. */
    uint8_t found[REGISTER_BODY_BYTES_MAX];
    char text[400];
};

void bindings_fini(struct bindings *bindings)
{
    for (size_t i = 0; i < bindings->lookups_count; i++)
        mem_free(bindings->lookups[i]);
    mem_free(bindings->lookups);
}

bool bindings_submit(struct core *core, const struct register_request *request,
                     struct register_output *output)
{
    struct bindings *bindings = &core->bindings;
    struct model_binding_keys keys;
    if (request->verb == REGISTER_LIST || request->body.size_bytes > REGISTER_BODY_BYTES_MAX ||
        !model_binding_keys(request->key, &keys))
        return false;
    struct lookup *lookup = MEM_NEW(struct lookup);
    lookup->id = BINDINGS_LOOKUP | ++bindings->numbers_count;
    lookup->keys = keys;
    lookup->mixed = core->capacity.mixed;
    lookup->request = (struct register_request){.id = request->id,
                                                .verb = request->verb,
                                                .body = {lookup->body, request->body.size_bytes},
                                                .check_sequence = request->check_sequence,
                                                .sequence = request->sequence};
    if (request->body.size_bytes > 0)
        memcpy(lookup->body, request->body.data, request->body.size_bytes);
    MEM_GROW(bindings->lookups, bindings->lookups_count, bindings->lookups_capacity);
    bindings->lookups[bindings->lookups_count++] = lookup;
    const struct register_request read = {
        .id = lookup->id,
        .verb = REGISTER_READ,
        .key = bytes_of_string(lookup->mixed ? keys.current : keys.legacy)};
    registers_submit(core->registers, core->now, &read, output);
    bindings_continue(core, output);
    return true;
}

bool bindings_take_response(struct core *core, const struct register_result *result)
{
    for (size_t i = 0; i < core->bindings.lookups_count; i++) {
        struct lookup *lookup = core->bindings.lookups[i];
        struct bytes body = result->value.body;
        if (lookup->id != result->id)
            continue;
        lookup->responded = true;
        lookup->result =
            (struct register_result){.id = lookup->request.id,
                                     .outcome = result->outcome,
                                     .has_value = result->has_value,
                                     .value = {.sequence = result->value.sequence,
                                               .writer = result->value.writer,
                                               .operation = result->value.operation,
                                               .body = {lookup->found, body.size_bytes}},
                                     .age_ms = result->age_ms,
                                     .text = lookup->text};
        if (body.size_bytes > 0)
            memcpy(lookup->found, body.data, body.size_bytes);
        (void)snprintf(lookup->text, sizeof(lookup->text), "%s", result->text);
        return true;
    }
    return false;
}

/* Returns true if the legacy register belongs to another PVC or volume whose key has the same
 * hash. */
static bool is_foreign(const struct core *core, const struct lookup *lookup)
{
    struct model_binding_holder holder;
    if (lookup->mixed || !model_binding_holder(bytes_of_string(lookup->keys.legacy),
                                               lookup->result.value.body, &holder))
        return false;
    if (holder.in_claim_register != lookup->keys.is_claim)
        return true;
    const char *key = store_key_of_uid(core->store, holder.key_prefix, holder.uid);
    return lookup->keys.is_claim && key != NULL && strcmp(key, lookup->keys.subject) != 0;
}

static bool is_switching(const struct core *core, const struct lookup *lookup)
{
    boot_ms_t upgraded_boot_ms = core->capacity.upgraded_boot_ms;
    return lookup->mixed != core->capacity.mixed ||
           (!lookup->mixed && upgraded_boot_ms != 0 &&
            core->now.boot_ms < upgraded_boot_ms + SWITCH_MS);
}

static void execute(struct core *core, struct lookup *lookup, struct register_output *output)
{
    struct register_request *request = &lookup->request;
    struct register_result *result = &lookup->result;
    bool found = result->has_value && !is_foreign(core, lookup);
    bool reads = request->verb == REGISTER_READ;
    if (result->outcome != REGISTER_DONE || (found && reads)) {
        output->reply(output->context, result);
    } else if (found && request->check_sequence && request->sequence != result->value.sequence) {
        /* Report the conflict now. If the request were submitted and the register freed meanwhile,
         * it could create the wrong key. */
        result->outcome = REGISTER_CONFLICT;
        result->text = "the value has changed";
        output->reply(output->context, result);
    } else if (!found && !reads && is_switching(core, lookup)) {
        output->reply(output->context,
                      &(struct register_result){
                          .id = request->id,
                          .outcome = REGISTER_UNAVAILABLE,
                          .text = "the cluster is completing an upgrade; try again in a moment"});
    } else {
        request->key =
            bytes_of_string(found == lookup->mixed ? lookup->keys.current : lookup->keys.legacy);
        registers_submit(core->registers, core->now, request, output);
    }
}

void bindings_continue(struct core *core, struct register_output *output)
{
    struct bindings *bindings = &core->bindings;
    for (size_t i = 0; i < bindings->lookups_count;) {
        struct lookup *lookup = bindings->lookups[i];
        if (!lookup->responded) {
            i++;
            continue;
        }
        bindings->lookups[i] = bindings->lookups[--bindings->lookups_count];
        execute(core, lookup, output);
        mem_free(lookup);
    }
}

/* The binding is not obsolete if a new PVC has the deleted PVC's name, because that PVC may inherit
 * it. */
bool bindings_is_obsolete(const struct core *core, struct bytes key, struct bytes value)
{
    struct model_binding_holder holder;
    if (!model_binding_holder(key, value, &holder))
        return false;
    const char *pvc = store_key_of_uid(core->store, holder.key_prefix, holder.uid);
    return pvc != NULL && store_is_deleted(core->store, pvc, holder.uid) &&
           store_raw_object(core->store, pvc) == NULL;
}
