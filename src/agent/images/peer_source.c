/* Chooses the peers to ask for each blob of a pull, and falls back to the registry if they fail. */
#include "src/agent/images/peer_source.h"

#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "api/host/images.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/peer_request.h"
#include "src/agent/images/blob_proofs.h"
#include "src/agent/images/digest_ranking.h"
#include "src/agent/images/striped_download.h"

/* Number of nodes that may fetch a blob from the registry. Three allow for two failures. */
#define COORDINATORS_MAX 3
/* How many peers that already run the image to try. More than one, because a peer may be
 * stopping. */
#define HOLDERS_MAX    2
#define CANDIDATES_MAX (HOLDERS_MAX + RANKING_MAX + 1)
/* Timeout for a peer's response headers. A peer that misses it is not used again. Peers send
 * headers without waiting for the registry. */
#define HEAD_MS_MAX 1000
/* Longer header timeout for manually loaded images, which have no registry to fall back on. */
#define HEAD_LOADED_MS_MAX 5000
#define BODY_MS_MAX        10000
#define FAILED_MAX         32

/* Bad data from several peers cannot be attributed, so the retry uses one peer at a time. */
enum { STRIPES_UNUSED, STRIPES_USED, STRIPES_DISTRUSTED };

struct peers {
    struct peers_options options;
    struct image_source source;
    char origin[IMAGE_REFERENCE_BYTES_MAX];
    atomic_int stripes;
    pthread_mutex_t lock; /* Guards the following fields; layers download in parallel. */
    /* Digest of the index or manifest as it appears in assignments, or "" until it is known. */
    char running[IMAGE_DIGEST_BYTES_MAX];
    uint64_t failed[FAILED_MAX];
    size_t failed_count;
    bool distrusted;              /* A peer sent bad data, so only the registry is used. */
    struct image_strings relayed; /* The blobs of which a peer has sent any part. */
};

/* ---- Choosing peers, on the event loop */

struct query {
    const struct peers_options *options;
    const char *digest;
    const char *running; /* See `struct peers`. */
    uint64_t nodes[CANDIDATES_MAX];
    size_t count;
    /* The first `holders_count` nodes run the image. They are not asked to fetch from the
     * registry. */
    size_t holders_count;
};

static void add(struct query *query, uint64_t node, uint64_t self)
{
    bool known = node == self || node == 0;
    for (size_t i = 0; i < query->count; i++)
        known = known || query->nodes[i] == node;
    if (!known)
        query->nodes[query->count++] = node;
}

static void choose_peers_on_loop(void *owner, void *context)
{
    const struct agent *agent = owner;
    struct query *query = context;
    const struct loaded_image *loaded = query->options->loaded;
    struct ranking holders = {.digest = query->digest, .count_max = HOLDERS_MAX};
    /* For a manually loaded image, try more than the three replica nodes, because a former replica
     * may still have it. */
    struct ranking coordinators = {.digest = query->digest, .count_max = COORDINATORS_MAX};
    if (loaded != NULL)
        coordinators = (struct ranking){.digest = loaded->digest,
                                        .count_max = RANKING_MAX,
                                        .architecture = loaded->architecture,
                                        .prefers_permanent = true};
    if (agent->closing)
        return;
    uint64_t self = ranking_add_members(&coordinators, agent->core);
    if (query->running[0] != '\0')
        STORE_ASSIGNMENTS_FOREACH (pod, core_store(agent->core))
            for (size_t i = 0; i < pod->containers_count; i++)
                if (bytes_equal_string(pod->containers[i].image_id, query->running))
                    ranking_add(&holders, pod->node);
    for (size_t i = 0; i < holders.count; i++)
        add(query, holders.nodes[i], self);
    query->holders_count = query->count;
    for (size_t i = 0; i < coordinators.count; i++) {
        if (coordinators.nodes[i] == self && loaded == NULL)
            return; /* This node is the next coordinator, so it contacts the registry itself. */
        add(query, coordinators.nodes[i], self);
    }
    if (loaded != NULL)
        add(query, loaded->node, self);
}

/* ---- Requesting from one peer */

int peers_transfer(struct peer_transfer *transfer, uint64_t node, const struct peer_target *target,
                   const struct image_sink *sink, struct error *error)
{
    struct bytes piece = {.data = NULL};
    if (node != transfer->node) {
        http_end(transfer->exchange);
        transfer->exchange = NULL;
    }
    transfer->node = node;
    transfer->begun = transfer->rejected = false;
    if (peer_get_next(transfer->jobs, node, target, transfer->head_ms_max, transfer->cancelled,
                      &transfer->exchange, error) < 0)
        return -1;
    http_set_idle_timeout(transfer->exchange, BODY_MS_MAX);
    atomic_store(&transfer->progress->node, node);
    do {
        if (http_read(transfer->exchange, &piece, error) < 0)
            return -1;
        transfer->begun = transfer->begun || piece.size_bytes > 0;
        if (piece.size_bytes > 0 &&
            sink->write(sink->context, piece.data, piece.size_bytes, error) < 0) {
            transfer->rejected = true;
            return -1;
        }
    } while (piece.size_bytes > 0);
    return 0;
}

/* Asks whether the node has the blob or, if `proven_to` is not NULL, a proof for it. */
static bool ask_about_blob(struct jobs *jobs, uint64_t node, const char *digest,
                           const char *proven_to, const atomic_bool *cancelled)
{
    struct http_exchange *exchange = NULL;
    struct error ignored = ERROR_INIT;
    peer_target_auto_t target = PEER_TARGET("/shoal/v1/blobs");
    peer_target_segment(&target, digest);
    if (proven_to != NULL)
        peer_target_query(&target, "provenTo", proven_to);
    const bool has =
        peer_get(jobs, node, &target, HEAD_MS_MAX, cancelled, &exchange, &ignored) == 0;
    http_end(exchange);
    return has;
}

bool peers_has_blob(struct jobs *jobs, uint64_t node, const char *digest,
                    const atomic_bool *cancelled)
{
    return ask_about_blob(jobs, node, digest, NULL, cancelled);
}

/* ---- The source */

static bool has_failed(struct peers *peers, uint64_t node)
{
    bool found = false;
    pthread_mutex_lock(&peers->lock);
    for (size_t i = 0; i < peers->failed_count; i++)
        found = found || peers->failed[i] == node;
    pthread_mutex_unlock(&peers->lock);
    return found;
}

static void remember_failure(struct peers *peers, uint64_t node)
{
    pthread_mutex_lock(&peers->lock);
    if (peers->failed_count < FAILED_MAX)
        peers->failed[peers->failed_count++] = node;
    pthread_mutex_unlock(&peers->lock);
}

/* Records the digest of the first manifest fetched. Assignments identify the image by this digest,
 * so it finds the nodes that run the image. */
static void learn_digest(struct peers *peers, const struct buf *manifest)
{
    char digest[IMAGE_DIGEST_BYTES_MAX];
    digest_of(manifest->data, manifest->size_bytes, digest);
    pthread_mutex_lock(&peers->lock);
    if (peers->running[0] == '\0')
        memcpy(peers->running, digest, sizeof(digest));
    pthread_mutex_unlock(&peers->lock);
}

static void choose_peers(struct peers *peers, struct query *query,
                         char running[static IMAGE_DIGEST_BYTES_MAX])
{
    pthread_mutex_lock(&peers->lock);
    memcpy(running, peers->running, sizeof(peers->running));
    bool distrusted = peers->distrusted && peers->options.registry != NULL;
    pthread_mutex_unlock(&peers->lock);
    query->options = &peers->options;
    query->running = running;
    if (!distrusted && !peers->options.is_coordinator)
        jobs_call(peers->options.jobs, choose_peers_on_loop, query);
}

static struct peer_target blob_target(const struct peers *peers, const char *digest,
                                      uint64_t size_bytes, uint64_t offset_bytes, bool may_fetch)
{
    struct peer_target target = PEER_TARGET("/shoal/v1/blobs");
    peer_target_segment(&target, digest);
    peer_target_number(&target, "offset", offset_bytes);
    peer_target_number(&target, "size", size_bytes);
    /* For a manually loaded image, request only complete blobs. Streaming a partial download is
     * safe only for registry blobs, because nodes fetch those from each other in a fixed order. */
    if (peers->options.registry == NULL)
        peer_target_query(&target, "complete", "1");
    if (may_fetch)
        peer_target_query(&target, "image", peers->options.image);
    if (may_fetch && peers->options.secrets[0] != '\0')
        peer_target_query(&target, "secrets", peers->options.secrets);
    return target;
}

/* Returns like from_peers(), with 1 if the blob is not downloaded in stripes. */
static int from_several(struct peers *peers, const struct query *query, struct stripes *stripes,
                        const struct image_sink *sink, struct error *error)
{
    uint64_t nodes[CANDIDATES_MAX] = {0};
    size_t count = 0;
    for (size_t i = 0; i < query->count; i++)
        if (!has_failed(peers, query->nodes[i]))
            nodes[count++] = query->nodes[i];
    if (atomic_load(&peers->stripes) == STRIPES_DISTRUSTED || !stripes_open(stripes, nodes, count))
        return 1;
    int unused = STRIPES_UNUSED;
    uint64_t failed_node = 0;
    (void)atomic_compare_exchange_strong(&peers->stripes, &unused, STRIPES_USED);
    atomic_store(&peers->options.progress->node, stripes->lanes[0].node);
    int result = stripes_copy(stripes, sink, &failed_node, error);
    if (failed_node != 0)
        remember_failure(peers, failed_node);
    return result;
}

/* Returns 0 if a peer sent the whole blob, 1 if no peer has it, and -1 if the transfer was
 * interrupted or the sink rejected the data. */
static int from_peers(struct peers *peers, const char *digest, uint64_t size_bytes,
                      uint64_t offset_bytes, const struct image_sink *sink, struct error *error)
{
    struct query query = {.digest = digest};
    char running[IMAGE_DIGEST_BYTES_MAX];
    struct stripes stripes = {.jobs = peers->options.jobs,
                              .cancelled = peers->options.cancelled,
                              .digest = digest,
                              .size_bytes = size_bytes,
                              .offset_bytes = offset_bytes};
    choose_peers(peers, &query, running);
    int result = from_several(peers, &query, &stripes, sink, error);
    if (result <= 0)
        return result;
    for (size_t i = 0; i < query.count; i++) {
        uint64_t node = query.nodes[i];
        /* Ask a peer to fetch only blobs from the registry. This node fetches manifests (size 0)
         * itself. */
        bool may_fetch =
            i >= query.holders_count && peers->options.registry != NULL && size_bytes > 0;
        if (has_failed(peers, node))
            continue;
        peer_target_auto_t target = blob_target(peers, digest, size_bytes, offset_bytes, may_fetch);
        struct peer_transfer transfer = {
            .jobs = peers->options.jobs,
            .cancelled = peers->options.cancelled,
            .progress = peers->options.progress,
            .head_ms_max = peers->options.registry != NULL ? HEAD_MS_MAX : HEAD_LOADED_MS_MAX};
        result = peers_transfer(&transfer, node, &target, sink, error);
        http_end(transfer.exchange);
        if (result == 0)
            return 0;
        if (transfer.rejected)
            return -1;
        if (error->code != ERROR_NOT_FOUND)
            remember_failure(peers, node);
        if (transfer.begun) /* Fail the attempt; the image store resumes from the bytes it has. */
            return error_set(error, ERROR_UNAVAILABLE,
                             "another node interrupted the transfer of the image");
    }
    return 1;
}

static int not_found(const struct peers *peers, struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND,
                     "the image was loaded manually and no live node has it: load \"%s\" again",
                     peers->options.image);
}

static int blob(void *context, const struct image_reference *reference, const char *digest,
                uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                struct error *error)
{
    struct peers *peers = context;
    const struct image_source *registry = peers->options.registry;
    int result = from_peers(peers, digest, size_bytes, offset_bytes, sink, error);
    if (result <= 0) {
        pthread_mutex_lock(&peers->lock);
        if (!image_strings_contain(&peers->relayed, digest))
            image_strings_add(&peers->relayed, digest);
        pthread_mutex_unlock(&peers->lock);
        return result;
    }
    if (registry == NULL)
        return not_found(peers, error);
    atomic_store(&peers->options.progress->node, 0);
    return registry->blob(registry->context, reference, digest, size_bytes, offset_bytes, sink,
                          error);
}

static int on_manifest_bytes(void *context, const void *data, size_t size_bytes,
                             struct error *error)
{
    struct buf *text = context;
    buf_append(text, data, size_bytes);
    return text->overflowed
               ? error_set(error, ERROR_LIMIT, "the image manifest from another node is too large")
               : 0;
}

static int manifest(void *context, const struct image_reference *reference, struct buf *text,
                    struct error *error)
{
    struct peers *peers = context;
    const struct image_source *registry = peers->options.registry;
    const struct image_sink sink = {.context = text, .write = on_manifest_bytes};
    /* Only the registry can resolve a tag. It is also tried first for a digest, because peers
     * cannot authorize access. The exception is an image that the workload already runs, which
     * needs no authorization. */
    int result = 1;
    if (reference->digest[0] != '\0' &&
        (registry == NULL || peers->options.pinned_digest[0] != '\0'))
        result = from_peers(peers, reference->digest, 0, 0, &sink, error);
    if (result > 0 && registry == NULL)
        return not_found(peers, error);
    if (result != 0 && registry != NULL) {
        buf_clear(text);
        result = registry->manifest(registry->context, reference, text, error);
    }
    if (result == 0)
        learn_digest(peers, text);
    return result;
}

static bool distrust(void *context, const char *digest)
{
    struct peers *peers = context;
    uint64_t node = atomic_load(&peers->options.progress->node);
    int used = STRIPES_USED;
    if (atomic_compare_exchange_strong(&peers->stripes, &used, STRIPES_DISTRUSTED))
        return true;
    if (node != 0)
        remember_failure(peers, node);
    pthread_mutex_lock(&peers->lock);
    bool first = !peers->distrusted && node != 0;
    peers->distrusted = true;
    pthread_mutex_unlock(&peers->lock);
    return first;
}

/* ---- Proofs */

static bool may_reuse_layer(void *context, const char *digest, const char *diff_id)
{
    const struct peers_options *options = &((struct peers *)context)->options;
    return !options->authorizes ||
           blob_proofs_have(options->proofs, options->secrets, digest, diff_id);
}

static bool has_peer_with_proof(struct peers *peers, const char *digest)
{
    const struct peers_options *options = &peers->options;
    struct query query = {.digest = digest};
    char running[IMAGE_DIGEST_BYTES_MAX];
    buf_auto_t scope = BUF_INIT;
    buf_printf(&scope, "%.*s/", (int)strcspn(options->secrets, "/"), options->secrets);
    choose_peers(peers, &query, running);
    for (size_t i = 0; i < query.count; i++)
        if (!has_failed(peers, query.nodes[i]) &&
            ask_about_blob(options->jobs, query.nodes[i], digest, buf_text(&scope),
                           options->cancelled))
            return true;
    return false;
}

static bool is_blob_relayed(void *context, const char *digest)
{
    struct peers *peers = context;
    pthread_mutex_lock(&peers->lock);
    const bool is_relayed = image_strings_contain(&peers->relayed, digest);
    pthread_mutex_unlock(&peers->lock);
    return is_relayed;
}

static int authorize_blob(void *context, const struct image_reference *reference,
                          const struct image_verified_blob *verified, struct error *error)
{
    struct peers *peers = context;
    const struct peers_options *options = &peers->options;
    if (!verified->is_received && !options->authorizes)
        return 0;
    if (!verified->is_received &&
        !blob_proofs_have(options->proofs, options->secrets, verified->digest, NULL) &&
        !has_peer_with_proof(peers, verified->digest) &&
        blob_proofs_download(options->registry, reference, verified, error) < 0)
        return -1;
    blob_proofs_add(options->proofs, options->secrets, verified);
    return 0;
}

/* ---- Lifecycle */

void peers_origin(const char *image, const char *secrets,
                  char ret_origin[static IMAGE_REFERENCE_BYTES_MAX])
{
    struct image_reference reference;
    const char *list = string_or_empty(secrets);
    ret_origin[0] = '\0';
    if (image != NULL && image_reference_parse(image, &reference, &ERROR_INIT) == 0)
        snprintf(ret_origin, IMAGE_REFERENCE_BYTES_MAX, "%.*s/%.*s",
                 (int)strcspn(reference.name, "/"), reference.name, (int)strcspn(list, "/"), list);
}

struct peers *peers_new(const struct peers_options *options)
{
    struct peers *peers = MEM_NEW(struct peers);
    peers->options = *options;
    memcpy(peers->running, options->pinned_digest, strlen(options->pinned_digest) + 1);
    peers->source = (struct image_source){.context = peers,
                                          .manifest = manifest,
                                          .blob = blob,
                                          .report_corrupt = distrust,
                                          .authorizes = options->authorizes};
    if (options->registry != NULL) {
        peers_origin(options->image, options->secrets, peers->origin);
        peers->source.origin = peers->origin;
        peers->source.is_relayed = is_blob_relayed;
        peers->source.may_reuse = may_reuse_layer;
        peers->source.authorize = authorize_blob;
    }
    ASSERT(pthread_mutex_init(&peers->lock, NULL) == 0);
    return peers;
}

void peers_free(struct peers *peers)
{
    pthread_mutex_destroy(&peers->lock);
    image_strings_fini(&peers->relayed);
    mem_free(peers);
}

const struct image_source *peers_source(struct peers *peers)
{
    return &peers->source;
}
