/* Gets the cluster's keys at startup: from the disk, from a peer in exchange for a join token, or
 * by creating a new cluster. Later, it passes each change of the key ring on to the transport. */
#include "src/agent/keys/keys.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "seal/random.h"
#include "shoal/data_key.h"
#include "shoal/majority.h"
#include "src/agent/addresses/service_range.h"
#include "src/agent/agent_internal.h"
#include "src/agent/keys/key_ring_file.h"
#include "src/agent/keys/keys_internal.h"
#include "transport/net.h"
#include "transport/token_file.h"

/* Minimum interval between log messages about unknown keys. Many such packets can arrive per
 * second. */
#define UNKNOWN_LOG_MS 60000
/* Minimum interval between responses to removed keys, whose source addresses can be forged. */
#define NOTICE_MS 100
/* Longer than the interval at which a node probes its dead peers. */
#define LOCKED_OUT_MS 300000

static void set_cluster_id(struct agent *agent, const uint8_t id[static SEAL_CLUSTER_ID_BYTES])
{
    memcpy(agent->keys->cluster.id, id, SEAL_CLUSTER_ID_BYTES);
    hex_encode(id, SEAL_CLUSTER_ID_BYTES, agent->cluster_id);
    agent->service_range = service_range_of(id);
}

/* ---- The key ring */

enum wire_key_purpose purpose_at(size_t index)
{
    return (enum wire_key_purpose)(WIRE_KEY_PURPOSE_AUTHORITY + index);
}

/* Reloads the keys after the ring has changed. */
static void secrets_reload(struct agent *agent)
{
    struct bytes ring = {agent->keys->ring.data, agent->keys->ring.size_bytes};
    for (size_t i = 0; i < AGENT_PURPOSES; i++)
        agent->keys->secrets[i].count =
            core_keys_of_purpose(ring, purpose_at(i), agent->keys->secrets[i].keys);
}

void secrets_generate(struct agent *agent, enum wire_key_purpose purpose,
                      struct wire_ring_key *ret_key)
{
    keys_generate(agent, ret_key);
    ret_key->purpose = purpose;
    ret_key->phase = WIRE_KEY_PHASE_USED;
}

static int take_ring(struct agent *agent, struct bytes ring, struct error *error)
{
    struct wire_ring_key keys[CORE_KEYS_MAX];
    uint8_t id[SEAL_CLUSTER_ID_BYTES];
    size_t count = 0;
    if (core_keys_decode(ring, keys, &count, error) != 0)
        return -1;
    ARRAY_COPY(id, agent->keys->cluster.id);
    for (size_t i = 0; i < count; i++) {
        struct seal_key key = {.id = keys[i].id};
        ARRAY_COPY(key.bytes, keys[i].secret);
        if (i == 0)
            seal_cluster_init(&agent->keys->cluster, id, &key);
        else if (seal_cluster_install_key(&agent->keys->cluster, &key, error) != 0)
            return -1;
    }
    if (ring.data != agent->keys->ring.data) {
        buf_clear(&agent->keys->ring);
        buf_append_bytes(&agent->keys->ring, ring);
    }
    secrets_reload(agent);
    agent->keys->has_keys = true;
    return 0;
}

/* Writes the key file for `shoal token`. Only root can read it. */
static void write_key_file(const struct agent *agent)
{
    char path[4096];
    struct error error = ERROR_INIT;
    TEXT_FORMAT(path, "%s/key", agent->options->data_dir);
    if (net_key_file_write(path, &agent->keys->cluster, &error) < 0)
        agent_warn("%s; until this is fixed, `shoal token` uses an older key", error.message);
}

void keys_generate(struct agent *agent, struct wire_ring_key *ret_key)
{
    struct seal_key key;
    do {
        seal_random_bytes(&key.id, sizeof(key.id));
    } while (key.id == 0 || seal_cluster_find_key(&agent->keys->cluster, key.id) != NULL ||
             (agent->core != NULL && core_key_was_removed(agent->core, key.id)));
    seal_random_bytes(key.bytes, sizeof(key.bytes));
    *ret_key = (struct wire_ring_key){.fingerprint = seal_key_fingerprint(&key),
                                      .id = key.id,
                                      .changed = agent_now().wall_ms << 16 | 1,
                                      .created_wall_ms = agent_now().wall_ms};
    ARRAY_COPY(ret_key->secret, key.bytes);
}

/* ---- Startup */

static void put_cluster_id(const struct agent *agent, struct disk_batch *batch)
{
    disk_batch_put(batch, DISK_META, bytes_of_string("cluster-id"),
                   (struct bytes){agent->keys->cluster.id, sizeof(agent->keys->cluster.id)});
}

/* Writes the ring to its file immediately, and adds the cluster ID to the batch. */
static int put(struct agent *agent, struct disk_batch *batch, struct error *error)
{
    put_cluster_id(agent, batch);
    disk_batch_delete(batch, DISK_META, bytes_of_string("ring"));
    return ring_file_write(agent->options->data_dir, agent->keys->cluster.id,
                           (struct bytes){agent->keys->ring.data, agent->keys->ring.size_bytes},
                           error);
}

/* Loads the ID of the cluster that the state belongs to. A restored state may have an ID but no
 * keys. */
static int load_cluster_id(struct agent *agent, struct error *error)
{
    buf_auto_t id = BUF_INIT;
    int result = disk_get(agent->disk, DISK_META, bytes_of_string("cluster-id"), &id, error);
    if (result == 0 && id.size_bytes != SEAL_CLUSTER_ID_BYTES)
        result = error_set(error, ERROR_CORRUPT, "the cluster ID in %s has the wrong size",
                           agent->options->data_dir);
    else if (result == 0)
        set_cluster_id(agent, id.data);
    else if (error->code == ERROR_NOT_FOUND)
        result = 0;
    return result;
}

/* Fails with ERROR_NOT_FOUND if the file does not exist. */
static int load_ring_file(struct agent *agent, struct buf *ring, struct error *error)
{
    const char *data_dir = agent->options->data_dir;
    uint8_t id[SEAL_CLUSTER_ID_BYTES];
    if (ring_file_read(data_dir, id, ring, error) < 0)
        return -1;
    if (agent->cluster_id[0] != '\0' && !ARRAY_EQUAL(id, agent->keys->cluster.id))
        return error_set(error, ERROR_CONFLICT,
                         "%s/ring holds the keys of another cluster; move it away to continue with "
                         "the state in that directory",
                         data_dir);
    set_cluster_id(agent, id);
    return 0;
}

/* Loads the stored key ring. If `shoal admin state restore` left a ring in the state database, that
 * ring takes precedence and is moved to the ring file. */
static int load_stored(struct agent *agent, struct disk_batch *batch, bool *ret_stored,
                       struct error *error)
{
    buf_auto_t ring = BUF_INIT;
    *ret_stored = false;
    if (load_cluster_id(agent, error) < 0)
        return -1;
    int result = disk_get(agent->disk, DISK_META, bytes_of_string("ring"), &ring, error);
    bool restored = result == 0;
    if (result < 0 && error->code == ERROR_NOT_FOUND)
        result = load_ring_file(agent, &ring, error);
    if (result < 0)
        return error->code == ERROR_NOT_FOUND ? 0 : -1;
    *ret_stored = true;
    result = take_ring(agent, bytes_of_buf(&ring), error);
    if (result < 0)
        error_prefix(error, "cannot load the cluster keys in %s", agent->options->data_dir);
    else if (restored)
        result = put(agent, batch, error);
    else /* Store the cluster ID: backups need it, and a recreated state file does not have it. */
        put_cluster_id(agent, batch);
    return result;
}

/* Returns true if the stored ring marks the key as removed, which means that the token is older
 * than the ring. */
static bool was_removed(const struct agent *agent, uint8_t key_id)
{
    struct wire_key_ring ring;
    struct wire_arena arena;
    bool found = false;
    struct bytes encoded = {agent->keys->ring.data, agent->keys->ring.size_bytes};
    wire_arena_init(&arena, encoded.size_bytes * WIRE_EXPANSION_MAX);
    if (wire_key_ring_decode(encoded, &arena, &ring) == WIRE_OK)
        for (size_t i = 0; i < ring.keys_count; i++)
            found = found ||
                    (ring.keys[i].id == key_id && ring.keys[i].phase == WIRE_KEY_PHASE_REMOVED);
    wire_arena_fini(&arena);
    return found;
}

/* Decides whether to use the token. A node needs it only if it has no keys, or has missed a
 * rotation and lacks the token's key. */
static int consider_token(struct agent *agent, const struct seal_cluster *token, bool stored,
                          struct error *error)
{
    const struct agent_options *options = agent->options;
    uint64_t now_wall_s = agent_now().wall_ms / 1000;
    if (token == NULL) /* A node that has joined no longer needs the file. */
        return stored ? 0
                      : error_set_errno(error, ENOENT, "cannot read the token file %s",
                                        options->token_file);
    struct seal_cluster given = *token;
    if (agent->cluster_id[0] != '\0' && !ARRAY_EQUAL(given.id, agent->keys->cluster.id))
        return error_set(error, ERROR_CONFLICT,
                         "%s and the token in %s belong to different clusters; use another "
                         "--data-dir, or move its files state.mdb and ring away. Keep the volumes "
                         "directory, which holds the data of PVCs",
                         options->data_dir, options->token_file);
    uint8_t key_id = given.keys[0].id;
    if (stored && (seal_cluster_find_key(&agent->keys->cluster, key_id) != NULL ||
                   was_removed(agent, key_id)))
        return 0;
    if (stored && given.token_expires_wall_s <= now_wall_s)
        return 0; /* The node has already joined, and the token file is left over. */
    /* The clock of a new node may be years off, so its peers decide whether the token has expired.
     */
    agent->keys->token = given;
    agent->keys->has_token = true; /* The seeds decide whether the token is newer than our keys. */
    set_cluster_id(agent, given.id);
    return 0;
}

static int create_cluster(struct agent *agent, struct error *error)
{
    struct seal_cluster cluster;
    struct wire_ring_key key, others[AGENT_PURPOSES];
    struct wire_key_ring ring = {
        .keys = &key, .keys_count = 1, .others = others, .others_count = AGENT_PURPOSES};
    buf_auto_t encoded = BUF_INIT;
    seal_random_cluster(&cluster);
    if (agent->cluster_id[0] == '\0' && service_range_choose(agent, cluster.id, error) < 0)
        return -1;
    if (agent->cluster_id[0] == '\0')
        set_cluster_id(agent, cluster.id);
    else
        agent_warn("the state in %s has no keys: generating new ones; Secrets encrypted with the "
                   "old keys cannot be decrypted",
                   agent->options->data_dir);
    keys_generate(agent, &key);
    key.phase = WIRE_KEY_PHASE_USED;
    for (size_t i = 0; i < AGENT_PURPOSES; i++)
        secrets_generate(agent, (enum wire_key_purpose)(WIRE_KEY_PURPOSE_AUTHORITY + i),
                         &others[i]);
    wire_key_ring_encode(&ring, &encoded);
    return take_ring(agent, bytes_of_buf(&encoded), error);
}

int keys_load(struct agent *agent, const struct seal_cluster *token, struct disk_batch *batch,
              struct error *error)
{
    bool stored = false;
    if (load_stored(agent, batch, &stored, error) < 0)
        return -1;
    if (agent->options->token_file != NULL)
        return consider_token(agent, token, stored, error);
    if (stored)
        return 0;
    if (agent->options->join_count > 0)
        return error_set(error, ERROR_INVALID,
                         "joining a cluster needs its token: run `shoal token` on a member, put "
                         "the output into a file of "
                         "mode 0600 here and add --token-file FILE");
    return create_cluster(agent, error) < 0 ? -1 : put(agent, batch, error);
}

int keys_joined(struct agent *agent, struct bytes ring, struct error *error)
{
    struct disk_batch *batch = disk_batch_new();
    buf_auto_t merged = BUF_INIT;
    int result = core_keys_rejoin(bytes_of_buf(&agent->keys->ring), ring, &merged, error);
    if (result == 0)
        result = take_ring(agent, bytes_of_buf(&merged), error);
    if (result == 0)
        result = put(agent, batch, error);
    if (result == 0)
        result = disk_commit(agent->disk, batch, error);
    disk_batch_free(batch);
    return result;
}

int keys_publish(struct agent *agent, struct error *error)
{
    struct bytes name = bytes_of_string("ring");
    if (core_restore(agent->core, EFFECT_TABLE_KEYS, name,
                     (struct bytes){agent->keys->ring.data, agent->keys->ring.size_bytes},
                     error) < 0)
        return -1;
    write_key_file(agent);
    return 0;
}

bool keys_are_known(const struct agent *agent)
{
    return agent->keys->has_keys;
}

const struct seal_cluster *keys_join_token(const struct agent *agent)
{
    return agent->keys->has_token ? &agent->keys->token : NULL;
}

const struct seal_cluster *keys_current(const struct agent *agent)
{
    return &agent->keys->cluster;
}

/* ---- Key rotation */

void keys_changed(struct agent *agent, const struct effect *effect)
{
    struct error error = ERROR_INIT;
    uint8_t sealing = seal_cluster_primary(&agent->keys->cluster)->id;
    if (take_ring(agent, effect->payload, &error) < 0) {
        agent->fatal = error;
        agent_stop(agent);
        return;
    }
    net_set_cluster(agent->net, &agent->keys->cluster);
    write_key_file(agent);
    uint8_t now_sealing = seal_cluster_primary(&agent->keys->cluster)->id;
    agent_log("cluster keys: %u held, %s with key %u", agent->keys->cluster.keys_count,
              now_sealing != sealing ? "now sealing" : "sealing", now_sealing);
}

void keys_describe_lockout(const struct agent *agent, struct buf *message)
{
    struct core_member peer;
    /* The evidence is not authenticated, so it only explains a lack of contact. */
    if (agent_now().boot_ms < agent->keys->ahead_until_boot_ms &&
        !core_sees_majority(agent->core) &&
        core_member(agent->core, agent->keys->ahead_node, &peer))
        buf_printf(message,
                   "it has missed a key rotation: %.*s is running, but uses a key that this node "
                   "lacks. Get a new token there with `shoal token`",
                   BYTES_ARGS(peer.record->name));
}

/* A node that has missed a rotation cannot open the response, but learns that this one runs. */
static void note_lockout(struct agent *agent, const struct address *from, uint64_t sender_id,
                         bool is_behind)
{
    char removal[CORE_REMOVAL_KEY_BYTES];
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    const bool is_member = core_member_record(agent->core, sender_id) != NULL;
    if (!is_behind && is_member && sender_id != agent->identity.id) {
        agent->keys->ahead_node = sender_id;
        agent->keys->ahead_until_boot_ms = now_boot_ms + LOCKED_OUT_MS;
    } else if (is_behind && now_boot_ms >= agent->keys->notice_boot_ms &&
               (is_member || core_get(agent->core, core_removal_key(sender_id, removal)) != NULL)) {
        agent->keys->notice_boot_ms = now_boot_ms + NOTICE_MS;
        (void)net_send_datagram(agent->net, 0, from, (struct bytes){.data = NULL});
    }
}

void keys_unknown(struct agent *agent, const struct address *from, uint64_t sender_id,
                  uint8_t key_id)
{
    char address[ADDRESS_TEXT_BYTES_MAX], who[64] = "a stream";
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (agent->core == NULL)
        return;
    const bool was_removed = core_key_was_removed(agent->core, key_id);
    if (sender_id != 0)
        note_lockout(agent, from, sender_id, was_removed);
    boot_ms_t *next_boot_ms =
        was_removed ? &agent->keys->removed_key_log_boot_ms : &agent->keys->unknown_key_log_boot_ms;
    if (now_boot_ms < *next_boot_ms)
        return;
    *next_boot_ms = now_boot_ms + UNKNOWN_LOG_MS;
    address_format(from, address);
    if (sender_id != 0)
        TEXT_FORMAT(who, "a packet claiming to be from node %016" PRIx64, sender_id);
    if (was_removed)
        agent_warn(
            "%s from %s uses key %u, which this cluster has removed: that node missed a key "
            "rotation and needs a new token (here: shoal token; there: shoal agent --token-file)",
            who, address, key_id);
    else
        agent_warn("%s from %s uses key %u, which this node does not have: either the sender is in "
                   "another cluster, or this node missed a key rotation and needs a new token "
                   "(shoal token on another node, shoal agent --token-file here)",
                   who, address, key_id);
}

void keys_init(struct agent *agent)
{
    agent->keys = MEM_NEW(struct keys);
}

void keys_free(struct agent *agent)
{
    seal_cluster_fini(&agent->keys->cluster);
    seal_cluster_fini(&agent->keys->token);
    buf_fini(&agent->keys->ring);
    explicit_bzero(agent->keys->secrets, sizeof(agent->keys->secrets));
    mem_free(agent->keys);
}
