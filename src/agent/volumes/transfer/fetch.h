/* Fetches deltas into this node's replica of a volume, for replication and for moves. */
#ifndef SHOAL_AGENT_VOLUMES_TRANSFER_FETCH_H
#define SHOAL_AGENT_VOLUMES_TRANSFER_FETCH_H

#include "api/host/volumes.h"
#include "api/peer_target.h"
#include "http/client.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "volume/update.h"

struct agent;

/* Idle timeout of a transfer. It is long because the sender's disk may be slow. */
#define TRANSFER_SILENCE_MS_MAX 60000

/* Only `cancelled` and `received_bytes` may be used by the event loop while the job runs. */
struct fetch {
    struct agent *agent;
    char pvc[MODEL_KEY_TEXT_BYTES_MAX], uid[MODEL_UID_TEXT_BYTES];
    struct model_binding binding;
    wall_ms_t started_wall_ms;
    uint64_t age_ms_max, keep_ms; /* For captures. */
    uint64_t dedicated_bytes;     /* See volume/filesystem.h. */
    atomic_bool cancelled;
    atomic_uint_fast64_t received_bytes;

    struct replica_update *update;
    struct replica_base base;
    struct volume_delta header; /* Of the last delta. */
    bool was_refused;           /* The sender responded, but could not produce the last delta. */
    uint64_t origin;            /* From the last header or refusal, or 0. */
    struct http_exchange *exchange;
    struct bytes piece; /* The bytes that followed the header in the last read. */
};

/* Call it on the event loop. */
void fetch_init(struct fetch *fetch, struct agent *agent, const char *claim_key,
                const struct model_binding *binding);

/* ---- In a job */

/* Adds the PVC, the revision of its binding and this node to `target`, and requests it from the
 * bound node. If `waits` is set, retries for a while, because that node may still be stopping a pod
 * or be unaware of a move. */
int fetch_request(struct fetch *fetch, struct peer_target *target, bool waits, struct error *error);
/* Reads the response, as a `struct dirtree_source` whose context is the fetch. */
int fetch_read(void *fetch, struct bytes *ret_piece, struct error *error);
/* Opens `update`, which the caller closes. See `struct replica_update_options` for `scrub_ms`. */
int fetch_open(struct fetch *fetch, uint64_t scrub_ms, struct error *error);
/* Requests one delta and applies it. */
int fetch_delta(struct fetch *fetch, enum api_volume_source source, struct error *error);

#endif
