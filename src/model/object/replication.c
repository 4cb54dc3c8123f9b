#include "model/object/replication.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "base/utf8.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/object/volume_policy.h"
#include "model/units/timestamp.h"
#include "src/model/encoding/json/json.h"

#define ID_TEXT_BYTES 17
/* A volume needs this many revisions to leave a node and return: one that completes a move, and two
 * for the move back. */
#define RETURN_REVISIONS 3

static const char *format_id(uint64_t id, char text[static ID_TEXT_BYTES])
{
    snprintf(text, ID_TEXT_BYTES, "%016" PRIx64, id);
    return text;
}

/* Returns 0 if `text` is not an ID. */
static uint64_t parse_id(const char *text)
{
    uint64_t id = 0;
    return text[model_node_id_parse(text, SIZE_MAX, &id)] == '\0' ? id : 0;
}

/* Names start with the PVC's UID, because its name may leave no space for a suffix. */
static bool build_key(enum model_kind kind, const char *claim_key,
                      const uint8_t claim_uid[static 16], const char *suffix,
                      char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    char uid[MODEL_UID_TEXT_BYTES];
    if (!model_key_parse(claim_key, &key))
        return false;
    key.kind = kind;
    TEXT_FORMAT(key.name, "%s%s", model_uid_format(claim_uid, uid), suffix);
    model_key_format(&key, ret_key);
    return true;
}

bool model_replication_key(const char *claim_key, const uint8_t claim_uid[static 16],
                           char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    return build_key(MODEL_KIND_VOLUMEREPLICATION, claim_key, claim_uid, "", ret_key);
}

bool model_replica_key(const char *claim_key, const uint8_t claim_uid[static 16], uint64_t node,
                       char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    char suffix[1 + ID_TEXT_BYTES] = ".";
    if (node != 0)
        (void)format_id(node, suffix + 1);
    return build_key(MODEL_KIND_VOLUMEREPLICA, claim_key, claim_uid, suffix, ret_key);
}

/* Skips a message that is empty, or not UTF-8 because it quotes a file name. */
static void put_message(json_t *json, const char *key, const char *message)
{
    struct bytes text = utf8_prefix(message, MODEL_REPLICA_TEXT_BYTES - 1);
    if (text.size_bytes > 0)
        json_object_set_new(json, key, json_stringn((const char *)text.data, text.size_bytes));
}

static void put_nonzero(json_t *json, const char *key, uint64_t number)
{
    if (number != 0)
        json_object_set_new(json, key, json_integer((json_int_t)number));
}

json_t *model_replication_encode(const struct model_replication *replication)
{
    char node[ID_TEXT_BYTES], group[ID_TEXT_BYTES];
    json_t *nodes = json_array();
    for (size_t i = 0; i < replication->nodes_count; i++)
        json_array_append_new(nodes, json_string(format_id(replication->nodes[i], node)));
    json_t *json = model_json_require(json_pack(
        "{s:s, s:I, s:I, s:I, s:s, s:s, s:o}", "node", format_id(replication->node, node), "epoch",
        (json_int_t)replication->epoch, "replicas", (json_int_t)replication->replicas, "intervalMs",
        (json_int_t)replication->interval_ms, "failover",
        replication->fails_over ? "automatic" : "manual", "group",
        format_id(replication->group, group), "nodes", nodes));
    put_message(json, "problem", replication->problem);
    put_nonzero(json, "failoverSeconds", replication->failover_ms / 1000);
    put_nonzero(json, "idle", replication->idle_id);
    return json;
}

json_t *model_failover_encode(const struct model_failover *failover)
{
    json_t *json = model_json_require(json_pack("{s:I, s:I}", "epoch", (json_int_t)failover->epoch,
                                                "timeMs", (json_int_t)failover->wall_ms));
    if (failover->lost_ms != MODEL_LOST_UNKNOWN)
        json_object_set_new(json, "lostMs", json_integer((json_int_t)failover->lost_ms));
    put_nonzero(json, "sinceMs", failover->since_wall_ms);
    if (failover->undoes_replacement)
        json_object_set_new(json, "undoesReplacement", json_true());
    return json;
}

struct model_failover model_failover_decode(const struct kube_volume_failover *record)
{
    const int64_t lost_ms = record->has_lost_ms ? record->lost_ms : -1;
    return (struct model_failover){.epoch = (uint32_t)record->epoch,
                                   .wall_ms = (wall_ms_t)record->time_ms,
                                   .lost_ms = lost_ms < 0 ? MODEL_LOST_UNKNOWN : (uint64_t)lost_ms,
                                   .since_wall_ms = (wall_ms_t)record->since_ms,
                                   .undoes_replacement = record->undoes_replacement};
}

static json_t *encode_promoted(const struct model_promoted *promoted)
{
    char ids[3][ID_TEXT_BYTES];
    return json_pack("{s:s, s:s, s:s, s:I, s:I}", "from", format_id(promoted->source, ids[0]),
                     "digest", format_id(promoted->digest, ids[1]), "metadataDigest",
                     format_id(promoted->metadata_digest, ids[2]), "epoch",
                     (json_int_t)promoted->epoch, "instantMs",
                     (json_int_t)promoted->instant_wall_ms);
}

static struct model_promoted decode_promoted(const struct kube_volume_promotion *record)
{
    return (struct model_promoted){.source = parse_id(record->from),
                                   .digest = parse_id(record->digest),
                                   .metadata_digest = parse_id(record->metadata_digest),
                                   .epoch = (uint32_t)record->epoch,
                                   .instant_wall_ms = (wall_ms_t)record->instant_ms};
}

json_t *model_replica_encode(const struct model_replica *replica)
{
    char node[ID_TEXT_BYTES];
    json_t *json = model_json_require(
        json_pack("{s:s, s:I, s:I}", "node", format_id(replica->node, node), "instantMs",
                  (json_int_t)replica->instant_wall_ms, "epoch", (json_int_t)replica->epoch));
    put_message(json, "nodeName", replica->node_name);
    put_message(json, "error", replica->error);
    put_message(json, "withheld", replica->withheld);
    put_nonzero(json, "idle", replica->idle_id);
    put_nonzero(json, "orphanRevision", replica->orphan_revision);
    if (replica->source.node != 0)
        put_message(json, "source", format_id(replica->source.node, node));
    put_nonzero(json, "sourceRevision", replica->source.revision);
    if (replica->failover.epoch != 0)
        json_object_set_new(json, "failover", model_failover_encode(&replica->failover));
    if (replica->failover.promoted.source != 0)
        json_object_set_new(json, "promoted", encode_promoted(&replica->failover.promoted));
    if (replica->is_full)
        json_object_set_new(json, "full", json_true());
    return json;
}

bool model_replication_decode(const struct kube_volume_replication_spec *spec,
                              struct model_replication *ret_replication)
{
    char id[ID_TEXT_BYTES];
    *ret_replication = (struct model_replication){
        .node = parse_id(spec->node),
        .epoch = (uint32_t)spec->epoch,
        .replicas = (uint32_t)spec->replicas,
        .interval_ms = (uint32_t)spec->interval_ms,
        .fails_over = string_equal(spec->failover, "automatic"),
        .failover_ms = model_lease_ms(spec->failover_seconds),
        .group = parse_id(spec->group),
        .idle_id = (uint32_t)spec->idle,
    };
    for (size_t i = 0; i < spec->nodes.count && i < MODEL_REPLICA_NODES_MAX; i++)
        ret_replication->nodes[ret_replication->nodes_count++] =
            slice_text(spec->nodes.items[i], id, sizeof(id)) ? parse_id(id) : 0;
    TEXT_COPY(ret_replication->problem, spec->problem);
    return ret_replication->node != 0 && ret_replication->interval_ms != 0;
}

bool model_replica_decode(const struct kube_volume_replica_spec *spec,
                          struct model_replica *ret_replica)
{
    *ret_replica = (struct model_replica){
        .node = parse_id(spec->node),
        .instant_wall_ms = (wall_ms_t)spec->instant_ms,
        .epoch = (uint32_t)spec->epoch,
        .is_full = spec->full,
        .idle_id = (uint32_t)spec->idle,
        .orphan_revision = (uint32_t)spec->orphan_revision,
        .source = {.node = parse_id(spec->source), .revision = (uint32_t)spec->source_revision},
        .failover = model_failover_decode(spec->failover),
    };
    ret_replica->failover.promoted = decode_promoted(spec->promoted);
    TEXT_COPY(ret_replica->withheld, spec->withheld);
    TEXT_COPY(ret_replica->node_name, spec->node_name);
    TEXT_COPY(ret_replica->error, spec->error);
    return ret_replica->node != 0;
}

bool model_replication_lists(const struct model_replication *replication, uint64_t node)
{
    for (size_t i = 0; i < replication->nodes_count; i++)
        if (replication->nodes[i] == node)
            return true;
    return false;
}

bool model_replica_source_is_current(struct model_replica_source source, uint32_t epoch,
                                     const struct model_binding *binding)
{
    if (binding->epoch != epoch)
        return false;
    if (source.node == 0) /* Within an epoch, only a move changes the node. */
        return binding->moved_from == 0;
    return binding->node == source.node &&
           (binding->moved_from == 0 || binding->revision < source.revision + RETURN_REVISIONS);
}

bool model_failover_is_recent(const struct model_failover *failover, wall_ms_t now_wall_ms)
{
    return failover->epoch != 0 && now_wall_ms < failover->wall_ms + MODEL_FAILOVER_RECENT_MS &&
           failover->wall_ms < now_wall_ms + MODEL_FAILOVER_RECENT_MS;
}

void model_failover_describe(const struct model_failover *failover, const char *node_name,
                             struct buf *text)
{
    char since[TIMESTAMP_TEXT_BYTES_MAX];
    buf_printf(text, "the volume failed over to the replica on %s", node_name);
    if (failover->lost_ms == 0)
        buf_append_text(text, ", which has every write");
    else if (failover->since_wall_ms == 0)
        buf_append_text(text, "; it is not known which writes are lost");
    else if (failover->lost_ms == MODEL_LOST_UNKNOWN)
        buf_printf(text, "; writes since %s may be lost, and so may earlier ones",
                   timestamp_format(failover->since_wall_ms, since));
    else
        buf_printf(text, "; writes since %s may be lost, for up to %" PRIu64 " s",
                   timestamp_format(failover->since_wall_ms, since),
                   (failover->lost_ms + 999) / 1000);
    if (failover->undoes_replacement)
        buf_append_text(text, ", and a later restore or adoption is undone");
}

void model_replica_explain_withheld(const char *claim_key, const char *reason, struct buf *text)
{
    struct model_key key;
    if (model_key_parse(claim_key, &key))
        buf_printf(
            text,
            "automatic failover is withheld, because %s. Bring the volume's node or disk back, or "
            "accept the loss with `shoal volume failover %s -n %s`",
            reason, key.name, key.namespace_name);
}
