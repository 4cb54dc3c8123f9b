/* Encodes the headers of deltas and the records of replicas as JSON. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/volume/replica_internal.h"

#define RECORD_BYTES_MAX 2048

json_t *volume_delta_encode(const struct volume_delta *delta)
{
    return json_pack(
        "{s:s, s:s, s:I, s:I, s:I, s:o, s:o, s:o, s:o, s:o, s:b, s:b, s:I, s:I}", "claim",
        delta->pvc, "uid", delta->uid, "created", (json_int_t)delta->created_wall_ms, "epoch",
        (json_int_t)delta->epoch, "instant", (json_int_t)delta->instant_wall_ms, "sender",
        volume_encode_id(delta->sender), "origin", volume_encode_id(delta->origin), "baseDigest",
        volume_encode_id(delta->base_digest), "digest", volume_encode_id(delta->digest),
        "metadataDigest", volume_encode_id(delta->metadata_digest), "empty", (int)delta->is_empty,
        "live", (int)delta->is_live, "adopted", (json_int_t)delta->adopted_epoch, "used",
        (json_int_t)delta->used_bytes);
}

static uint64_t decode_number(const json_t *json, const char *key)
{
    return (uint64_t)json_integer_value(json_object_get(json, key));
}

bool volume_delta_decode(const json_t *json, struct volume_delta *ret_delta)
{
    *ret_delta = (struct volume_delta){
        .created_wall_ms = decode_number(json, "created"),
        .epoch = (uint32_t)decode_number(json, "epoch"),
        .adopted_epoch = (uint32_t)decode_number(json, "adopted"),
        .used_bytes = decode_number(json, "used"),
        .instant_wall_ms = decode_number(json, "instant"),
        .sender = volume_decode_id(json_object_get(json, "sender")),
        .origin = volume_decode_id(json_object_get(json, "origin")),
        .base_digest = volume_decode_id(json_object_get(json, "baseDigest")),
        .digest = volume_decode_id(json_object_get(json, "digest")),
        .metadata_digest = volume_decode_id(json_object_get(json, "metadataDigest")),
        .is_empty = json_is_true(json_object_get(json, "empty")),
        .is_live = json_is_true(json_object_get(json, "live"))};
    volume_decode_text(json_object_get(json, "claim"), ret_delta->pvc, sizeof(ret_delta->pvc));
    volume_decode_text(json_object_get(json, "uid"), ret_delta->uid, sizeof(ret_delta->uid));
    return ret_delta->pvc[0] != '\0' && ret_delta->uid[0] != '\0' && ret_delta->digest != 0;
}

int replica_record_read(int replica_fd, struct replica_record *ret_record, struct error *error)
{
    char text[RECORD_BYTES_MAX];
    if (file_read_string(replica_fd, REPLICA_RECORD, text, sizeof(text)) < 0)
        return error_set_errno(error, errno, "cannot read the record of the replica");
    json_auto_t *json = json_loads(text, 0, NULL);
    bool is_partial = json_is_true(json_object_get(json, "partial"));
    bool is_damaged = json_is_true(json_object_get(json, "damaged"));
    struct replica_record record = {.state = is_partial   ? REPLICA_PARTIAL
                                             : is_damaged ? REPLICA_DAMAGED
                                                          : REPLICA_GOOD,
                                    .is_pending = json_is_true(json_object_get(json, "pending")),
                                    .is_promoted = json_is_true(json_object_get(json, "promoted")),
                                    .epoch_min = (uint32_t)decode_number(json, "minEpoch"),
                                    .scrubbed_wall_ms = decode_number(json, "scrubbed"),
                                    .admitted_bytes = decode_number(json, "admitted")};
    bool is_valid = volume_delta_decode(json, &record.last);
    if (!is_valid)
        return error_set(error, ERROR_NOT_FOUND, "the record of the replica is corrupt");
    *ret_record = record;
    return 0;
}

/* Takes ownership of `json`. The result is empty if it does not fit. */
static struct bytes dump(json_t *json, char *text, size_t size_bytes_max)
{
    size_t size_bytes = json_dumpb(json, text, size_bytes_max, JSON_COMPACT);
    json_decref(json);
    return (struct bytes){(const uint8_t *)text, size_bytes < size_bytes_max ? size_bytes : 0};
}

int replica_record_write(int replica_fd, const struct replica_record *record, struct error *error)
{
    char text[RECORD_BYTES_MAX];
    json_t *json = volume_delta_encode(&record->last);
    json_object_update_new(json,
                           json_pack("{s:b, s:b, s:b, s:b, s:I, s:I, s:I}", "partial",
                                     (int)(record->state == REPLICA_PARTIAL), "damaged",
                                     (int)(record->state == REPLICA_DAMAGED), "pending",
                                     (int)record->is_pending, "promoted", (int)record->is_promoted,
                                     "minEpoch", (json_int_t)record->epoch_min, "scrubbed",
                                     (json_int_t)record->scrubbed_wall_ms, "admitted",
                                     (json_int_t)record->admitted_bytes));
    struct bytes contents = dump(json, text, sizeof(text));
    errno = EOVERFLOW;
    if (contents.size_bytes == 0 || volume_write_file(replica_fd, REPLICA_RECORD, contents) < 0)
        return error_set_errno(error, errno, "cannot write the record of the replica");
    return 0;
}

struct replica replica_record_describe(const struct replica_record *record, const char *name)
{
    struct replica replica = {.created_wall_ms = record->last.created_wall_ms,
                              .epoch = record->last.epoch,
                              .instant_wall_ms = record->last.instant_wall_ms,
                              .digest = record->last.digest,
                              .metadata_digest = record->last.metadata_digest,
                              .source = {record->last.sender, record->last.origin},
                              .is_damaged = record->state == REPLICA_DAMAGED};
    TEXT_COPY(replica.volume, name);
    ARRAY_COPY(replica.pvc, record->last.pvc);
    ARRAY_COPY(replica.uid, record->last.uid);
    return replica;
}

struct bytes replica_record_about(const struct replica_record *record, bool is_stale,
                                  char text[static VOLUME_ABOUT_BYTES_MAX])
{
    return dump(json_pack("{s:s, s:s, s:o, s:b, s:o}", "claim", record->last.pvc, "uid",
                          record->last.uid, "created",
                          volume_encode_id(record->last.created_wall_ms), "stale", (int)is_stale,
                          "cause",
                          volume_encode_id(is_stale ? VOLUME_CAUSE_REPLICA : VOLUME_CAUSE_UNKNOWN)),
                text, VOLUME_ABOUT_BYTES_MAX);
}
