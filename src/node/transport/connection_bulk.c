/* Encrypts and decrypts the bulk transfers of tunnels in the thread pool (docs/adr/0134). Each
 * direction has at most one batch there, which keeps the chunks in order. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "pool/pool.h"
#include "src/node/transport/connection_internal.h"
#include "src/node/transport/net_internal.h"

/* A tunnel first carries this much, so that ordinary requests never wait for a thread. */
#define CARRIED_BYTES_MIN ((uint64_t)8 << 20)
/* Less than this is encrypted faster than a thread wakes up. */
#define BATCH_BYTES_MIN ((size_t)32 << 10)

struct batch {
    struct connection *connection;
    struct buf plain; /* Only for sealing, like `sealed`. */
    struct write *sealed;
};

bool connection_is_bulk(const struct connection *connection, size_t size_bytes)
{
    return connection->handler == &tunnel_handler &&
           connection->carried_bytes >= CARRIED_BYTES_MIN && size_bytes >= BATCH_BYTES_MIN;
}

/* Takes ownership of `plain`. The batch counts as a handle, so the connection outlives it. */
static void batch_start(struct connection *connection, struct buf plain, pool_function run,
                        pool_function done)
{
    struct batch *batch = MEM_NEW(struct batch);
    *batch = (struct batch){.connection = connection, .plain = plain};
    connection->handles_count++;
    connection->net->handles_count++;
    pool_submit(connection->net->loop, POOL_CRYPTO, run, done, batch);
}

static void batch_free(struct batch *batch)
{
    connection_release(batch->connection);
    buf_fini(&batch->plain);
    mem_free(batch);
}

/* ---- Sealing */

static void seal_in_worker(void *context)
{
    struct batch *batch = context;
    batch->sealed = connection_seal(&batch->connection->stream,
                                    (struct bytes){batch->plain.data, batch->plain.size_bytes},
                                    SEAL_CHUNK_PART);
}

static void on_sealed(void *context);

static void seal_next(struct connection *connection)
{
    connection->is_sealing = connection->unsealed.size_bytes > 0;
    if (connection->is_sealing) {
        batch_start(connection, connection->unsealed, seal_in_worker, on_sealed);
        connection->unsealed = BUF_INIT;
    } else if (connection->fin_sent) {
        connection_submit(connection, connection_seal(&connection->stream, (struct bytes){NULL, 0},
                                                      SEAL_CHUNK_FIN));
    }
}

static void on_sealed(void *context)
{
    struct batch *batch = context;
    struct connection *connection = batch->connection;
    connection->queued_bytes -= batch->plain.size_bytes;
    if (connection->state == CONNECTION_OPEN) {
        connection_submit(connection, batch->sealed);
        seal_next(connection);
    } else {
        mem_free(batch->sealed);
    }
    batch_free(batch);
}

void connection_seal_in_pool(struct connection *connection, struct bytes data)
{
    buf_append_bytes(&connection->unsealed, data);
    ASSERT(!connection->unsealed.overflowed); /* NET_TUNNEL_QUEUE_BYTES_MAX is lower. */
    connection->queued_bytes += data.size_bytes;
    if (!connection->is_sealing)
        seal_next(connection);
}

/* ---- Opening */

/* A decrypted frame keeps its place and size. It holds this header, and then the data. */
struct opened {
    size_t plain_bytes;
    enum seal_chunk chunk;
};

static_assert(sizeof(struct opened) <= SEAL_CHUNK_EXTRA_BYTES, "the header must fit in a frame");

/* Stops at an invalid frame. The event loop then fails to open it too, and rejects it. */
static void open_in_worker(void *context)
{
    struct connection *connection = ((struct batch *)context)->connection;
    uint8_t plain[SEAL_CHUNK_PLAIN_BYTES_MAX];
    struct opened header = {.plain_bytes = 0};
    size_t used_bytes = 0;
    while (true) {
        uint8_t *frame = connection->in.data + connection->opened_bytes;
        const struct bytes rest = {frame, connection->in.size_bytes - connection->opened_bytes};
        if (seal_stream_open(&connection->stream, rest, plain, &header.plain_bytes, &header.chunk,
                             &used_bytes) != SEAL_OK)
            return;
        memcpy(frame, &header, sizeof(header));
        memcpy(frame + sizeof(header), plain, header.plain_bytes);
        connection->opened_bytes += used_bytes;
    }
}

static void on_opened(void *context)
{
    struct batch *batch = context;
    batch->connection->is_opening = false;
    connection_deliver(batch->connection);
    batch_free(batch);
}

void connection_open_in_pool(struct connection *connection)
{
    ASSERT(!connection->is_opening && !connection->in.overflowed);
    uv_read_stop((uv_stream_t *)&connection->tcp);
    connection->is_opening = true;
    batch_start(connection, BUF_INIT, open_in_worker, on_opened);
}

size_t connection_take_opened(struct connection *connection, const uint8_t *frame,
                              enum seal_chunk *ret_chunk, struct bytes *ret_plain)
{
    struct opened header;
    memcpy(&header, frame, sizeof(header));
    const size_t frame_bytes = header.plain_bytes + SEAL_CHUNK_EXTRA_BYTES;
    ASSERT(frame_bytes <= connection->opened_bytes);
    connection->opened_bytes -= frame_bytes;
    *ret_chunk = header.chunk;
    *ret_plain = (struct bytes){frame + sizeof(header), header.plain_bytes};
    return frame_bytes;
}
