/* Converts between Lease objects and the values of their registers (proto/registers.md 5.4). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/units/timestamp.h"
#include "shoal/leases.h"
#include "src/api/leases/leases.h"

#define PREFIX "leases/"
#define TOKEN  "shoal.dev/fencing-token"
/* The durations that a register supports. The object itself can state any duration. */
#define DURATION_S_MAX 600
#define HASH_CHARS     17 /* "#" and 16 digits. */

/* Copies `text`. If it does not fit, ends it with a hash of the whole and returns false. */
static bool shorten(const char *text, char *ret_text, size_t capacity)
{
    size_t size_bytes = strlen(text), kept_bytes = capacity - 1 - HASH_CHARS;
    if (size_bytes < capacity) {
        memcpy(ret_text, text, size_bytes + 1);
        return true;
    }
    while (kept_bytes > 0 && ((uint8_t)text[kept_bytes] & 0xc0) == 0x80)
        kept_bytes--; /* Do not split a UTF-8 character. */
    snprintf(ret_text, capacity, "%.*s#%016" PRIx64, (int)kept_bytes, text,
             hash64(text, size_bytes, 0));
    return false;
}

void lease_register_key(const char *key, char ret_text[static LEASE_KEY_BYTES])
{
    char whole[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(whole, PREFIX "%s", strchr(key, '/') + 1);
    (void)shorten(whole, ret_text, LEASE_KEY_BYTES);
}

const char *lease_holder(const json_t *lease, char text[static LEASE_HOLDER_BYTES])
{
    (void)shorten(field_text(lease, "spec.holderIdentity"), text, LEASE_HOLDER_BYTES);
    return text;
}

uint32_t lease_duration_ms(const json_t *lease)
{
    int64_t seconds = field_number(lease, "spec.leaseDurationSeconds", 1);
    return (uint32_t)(seconds < DURATION_S_MAX ? seconds : DURATION_S_MAX) * 1000;
}

void lease_normalize(json_t *lease)
{
    json_t *annotations = field_at(lease, "metadata.annotations");
    json_object_del(lease, "shoal");
    json_object_del(annotations, TOKEN);
    if (json_object_size(annotations) == 0)
        json_object_del(json_object_get(lease, "metadata"), "annotations");
}

static char *dump_if_fits(const json_t *lease)
{
    char *text = backend_dump(lease);
    if (strlen(text) <= WIRE_LEASE_OBJECT_BYTES_MAX)
        return text;
    mem_free(text);
    return NULL;
}

char *lease_encode(json_t *lease, const char *writes)
{
    json_object_set_new(lease, "shoal", json_pack("{s:s}", "writes", writes));
    char *text = dump_if_fits(lease);
    /* Kubernetes also drops the field managers of an object that is too large with them. */
    if (text == NULL && json_object_del(json_object_get(lease, "metadata"), "managedFields") == 0)
        text = dump_if_fits(lease);
    json_object_del(lease, "shoal");
    return text;
}

/* ---- Reading */

static json_t *micro_time(wall_ms_t wall_ms)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    (void)timestamp_format(wall_ms, text);
    return json_sprintf("%.*s.%03u000Z", (int)strlen(text) - 1, text, (unsigned)(wall_ms % 1000));
}

/* Builds the Lease for a register that holds no object. Its resourceVersion is the register's
 * sequence number, as it is on agents that do not store objects. */
static json_t *derive_lease(struct bytes key, const struct wire_register_value *value)
{
    const struct wire_lease *lease = &value->lease;
    const char *namespace_name = (const char *)key.data + strlen(PREFIX);
    const char *end = (const char *)key.data + key.size_bytes;
    const char *slash = memchr(namespace_name, '/', (size_t)(end - namespace_name));
    const uint64_t words[4] = {hash64(key.data, key.size_bytes, 0)};
    uint8_t uid[16];
    char uid_text[MODEL_UID_TEXT_BYTES];
    if (slash == NULL)
        return NULL;
    model_uid_generate(words, 0, uid);
    json_t *spec = json_pack(
        "{s:o, s:I, s:o, s:o, s:I}", "holderIdentity",
        lease->released ? json_string("") : present_text(lease->holder), "leaseDurationSeconds",
        (json_int_t)((lease->duration_ms + 999) / 1000), "acquireTime",
        micro_time(lease->acquired_wall_ms), "renewTime", micro_time(lease->renewed_wall_ms),
        "leaseTransitions", (json_int_t)lease->transitions);
    return json_pack("{s:s, s:s, s:{s:s%, s:s%, s:s, s:o, s:o}, s:o}", "apiVersion",
                     model_kind_lease.api_version, "kind", model_kind_lease.name, "metadata",
                     "name", slash + 1, (size_t)(end - slash - 1), "namespace", namespace_name,
                     (size_t)(slash - namespace_name), "uid", model_uid_format(uid, uid_text),
                     "resourceVersion", revision_json(value->sequence), "creationTimestamp",
                     present_time(lease->acquired_wall_ms != 0 ? lease->acquired_wall_ms
                                                               : lease->renewed_wall_ms),
                     "spec", spec);
}

static void add_register_state(json_t *json, const struct wire_lease *lease)
{
    json_t *metadata = json_object_get(json, "metadata");
    json_object_set_new(json, "shoal",
                        json_pack("{s:I, s:b}", "durationMs", (json_int_t)lease->duration_ms,
                                  "released", (int)lease->released));
    if (lease->acquired_wall_ms == 0)
        return; /* The Lease has never had a holder. */
    if (json_object_get(metadata, "annotations") == NULL)
        json_object_set_new(metadata, "annotations", json_object());
    json_object_set_new(json_object_get(metadata, "annotations"), TOKEN,
                        revision_json(lease->token));
}

bool lease_view_read(struct api *api, struct bytes register_key,
                     const struct wire_register_record *record, struct lease_view *ret_view)
{
    const struct wire_register_value *value = &record->value;
    struct model_key key;
    *ret_view = (struct lease_view){.text = NULL};
    if (!record->has_value || !value->has_lease || !bytes_have_prefix(register_key, PREFIX) ||
        core_lease_is_orphaned(api->host.core, register_key, value))
        return false;
    const struct bytes stored = core_lease_object(value);
    json_auto_t *json =
        stored.size_bytes > 0 ? model_body_parse(stored) : derive_lease(register_key, value);
    if (model_key_set(&key, MODEL_KIND_LEASE, field_text(json, "metadata.namespace"),
                      field_text(json, "metadata.name"))) {
        TEXT_COPY(ret_view->writes, field_text(json, "shoal.writes"));
        add_register_state(json, &value->lease);
        ret_view->text = backend_dump(json);
        ret_view->object = (struct text_object){
            .key = model_key_format(&key, ret_view->key),
            .text = ret_view->text,
            .version = strtoull(field_text(json, "metadata.resourceVersion"), NULL, 10),
            .age_ms = record->age_ms};
    }
    return ret_view->text != NULL;
}

void lease_view_fini(struct lease_view *view)
{
    mem_free(view->text);
    view->text = NULL;
}
