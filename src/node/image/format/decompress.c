#include "src/node/image/format/decompress.h"

#include <bzlib.h>
#include <errno.h>
#include <lzma.h>
#include <string.h>
#include <unistd.h>
#include <zlib.h>
#include <zstd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "os/file.h"
#include "os/thread.h"
#include "src/node/image/ring.h"
#include "worker/worker.h"

#define INPUT_BYTES  ((size_t)128 << 10)
#define OUTPUT_BYTES RING_CHUNK_BYTES_MAX
#define MAGIC_BYTES  6
/* Maximum zstd window (128 MiB). Enough for `zstd -1` to `-19` and all image builders. */
#define ZSTD_WINDOW_LOG_MAX 27
#define XZ_MEMORY_BYTES_MAX ((uint64_t)128 << 20) /* `xz -9` needs 65 MiB. */

/* Once `ring` is set, `thread` owns all fields from `fd` to `failure` until it closes the ring. */
struct stream {
    int fd;
    enum stream_format format;
    struct stream_limits limits;
    uint64_t input_bytes;
    uint64_t output_bytes;
    uint8_t *input;
    size_t input_start, input_end; /* The unconsumed range of `input`. */
    bool input_ended;
    bool frame_open; /* Inside a gzip member or zstd frame. */
    bool ended;
    uint8_t *output; /* `buffer`, or a chunk of `ring`. */
    z_stream gzip;
    bool gzip_ready;
    ZSTD_DStream *zstd;
    lzma_stream xz;
    bz_stream bzip2;
    struct error failure; /* The first error. Later calls fail with it too. */
    uint8_t *buffer;
    struct ring *ring;
    pthread_t thread;
    struct worker_process worker; /* If it is running, it decompresses instead. */
    const atomic_bool *cancelled;
};

/* The request of a worker: the state of a stream whose format has been detected. */
struct stream_request {
    enum stream_format format;
    struct stream_limits limits;
    uint8_t magic[MAGIC_BYTES]; /* What has been read from the descriptor. */
    size_t magic_bytes;
};

enum { STREAM_CHUNK = 1 }; /* The worker's only type of message. */

static int refill(struct stream *stream)
{
    ASSERT(stream->input_start == stream->input_end);
    if (stream->input_ended)
        return 0;
    ssize_t size = 0;
    do
        size = read(stream->fd, stream->input, INPUT_BYTES);
    while (size < 0 && errno == EINTR);
    if (size < 0)
        return error_set_errno(&stream->failure, errno, "read");
    stream->input_start = 0;
    stream->input_end = (size_t)size;
    stream->input_ended = size == 0;
    stream->input_bytes += (uint64_t)size;
    if (stream->input_bytes > stream->limits.input_bytes_max)
        return error_set(&stream->failure, ERROR_LIMIT,
                         "the archive or layer is larger than %llu bytes",
                         (unsigned long long)stream->limits.input_bytes_max);
    return 0;
}

static int sniff(struct stream *stream, bool is_layer)
{
    static const struct {
        const char *magic;
        size_t size_bytes;
        enum stream_format format;
        const char *unsupported; /* The name, if layers cannot use the format. */
    } formats[] = {
        {"\x1f\x8b", 2, STREAM_GZIP, NULL},
        {"\x28\xb5\x2f\xfd", 4, STREAM_ZSTD, NULL},
        {"\xfd"
         "7zXZ",
         5, STREAM_XZ, "xz"},
        {"BZh", 3, STREAM_BZIP2, "bzip2"},
        {"\x04\x22\x4d\x18", 4, STREAM_PLAIN, "lz4"},
    };
    ssize_t size = fd_read_full(stream->fd, stream->input, MAGIC_BYTES);
    if (size < 0)
        return error_set_errno(&stream->failure, errno, "read");
    stream->input_end = (size_t)size;
    stream->input_bytes = (uint64_t)size;
    stream->input_ended = size < MAGIC_BYTES;
    for (size_t i = 0; i < ARRAY_LENGTH(formats); i++) {
        if ((size_t)size < formats[i].size_bytes ||
            memcmp(stream->input, formats[i].magic, formats[i].size_bytes) != 0)
            continue;
        if (formats[i].unsupported != NULL && is_layer)
            return error_set(&stream->failure, ERROR_UNSUPPORTED,
                             "the data is compressed with %s; only gzip and zstd are supported",
                             formats[i].unsupported);
        stream->format = formats[i].format;
    }
    return 0;
}

/* Prepares for the next xz or bzip2 stream. */
static void reset_decoder(struct stream *stream)
{
    if (stream->format == STREAM_XZ)
        ASSERT(lzma_stream_decoder(&stream->xz, XZ_MEMORY_BYTES_MAX, 0) == LZMA_OK);
    if (stream->format == STREAM_BZIP2) {
        (void)BZ2_bzDecompressEnd(&stream->bzip2);
        ASSERT(BZ2_bzDecompressInit(&stream->bzip2, 0, 0) == BZ_OK);
    }
}

static int prepare(struct stream *stream)
{
    if (stream->format == STREAM_PLAIN)
        return 0;
    stream->output = stream->buffer = mem_alloc(OUTPUT_BYTES, 1);
    if (stream->format == STREAM_GZIP) {
        /* Adding 16 selects the gzip header and CRC. */
        ASSERT(inflateInit2(&stream->gzip, 15 + 16) == Z_OK);
        stream->gzip_ready = true;
        return 0;
    }
    if (stream->format != STREAM_ZSTD) {
        reset_decoder(stream);
        return 0;
    }
    stream->zstd = ZSTD_createDStream();
    ASSERT(stream->zstd != NULL);
    ASSERT(!ZSTD_isError(
        ZSTD_DCtx_setParameter(stream->zstd, ZSTD_d_windowLogMax, ZSTD_WINDOW_LOG_MAX)));
    return 0;
}

static struct stream *allocate(int fd, const struct stream_limits *limits)
{
    struct stream *stream = MEM_NEW(struct stream);
    stream->fd = fd;
    stream->limits = *limits;
    stream->input = mem_alloc(INPUT_BYTES, 1);
    stream->frame_open = true;
    return stream;
}

/* `begin` prepares for the detected format. */
static int create(struct stream *stream, bool is_layer, int (*begin)(struct stream *stream),
                  struct stream **ret_stream, struct error *error)
{
    if (sniff(stream, is_layer) < 0 || begin(stream) < 0) {
        *error = stream->failure;
        stream_free(stream);
        return -1;
    }
    *ret_stream = stream;
    return 0;
}

int stream_new(int fd, const struct stream_limits *limits, struct stream **ret_stream,
               struct error *error)
{
    return create(allocate(fd, limits), true, prepare, ret_stream, error);
}

int stream_new_for_archive(int fd, const struct stream_limits *limits, struct stream **ret_stream,
                           struct error *error)
{
    return create(allocate(fd, limits), false, prepare, ret_stream, error);
}

struct stream *stream_new_plain(int fd)
{
    return allocate(fd, &(struct stream_limits){UINT64_MAX, UINT64_MAX, UINT32_MAX});
}

void stream_free(struct stream *stream)
{
    if (stream == NULL)
        return;
    worker_stop(&stream->worker);
    if (stream->ring != NULL) {
        ring_close(stream->ring);
        ASSERT(pthread_join(stream->thread, NULL) == 0);
        ring_free(stream->ring);
    }
    if (stream->gzip_ready)
        (void)inflateEnd(&stream->gzip);
    ZSTD_freeDStream(stream->zstd);
    lzma_end(&stream->xz);
    (void)BZ2_bzDecompressEnd(&stream->bzip2);
    mem_free(stream->input);
    mem_free(stream->buffer);
    mem_free(stream);
}

enum stream_format stream_format_of(const struct stream *stream)
{
    return stream->format;
}

/* Runs one decompression step. Returns the number of bytes produced, or -1. */
static ssize_t step_gzip(struct stream *stream)
{
    stream->gzip.next_in = stream->input + stream->input_start;
    stream->gzip.avail_in = (uInt)(stream->input_end - stream->input_start);
    stream->gzip.next_out = stream->output;
    stream->gzip.avail_out = (uInt)OUTPUT_BYTES;
    int verdict = inflate(&stream->gzip, Z_NO_FLUSH);
    stream->input_start = stream->input_end - stream->gzip.avail_in;
    if (verdict == Z_STREAM_END)
        stream->frame_open = false;
    else if (verdict != Z_OK && verdict != Z_BUF_ERROR)
        return error_set(&stream->failure, ERROR_CORRUPT, "the gzip data is damaged%s%s",
                         stream->gzip.msg == NULL ? "" : ": ",
                         stream->gzip.msg == NULL ? "" : stream->gzip.msg);
    return (ssize_t)(OUTPUT_BYTES - stream->gzip.avail_out);
}

static ssize_t step_zstd(struct stream *stream)
{
    ZSTD_inBuffer in = {stream->input, stream->input_end, stream->input_start};
    ZSTD_outBuffer out = {stream->output, OUTPUT_BYTES, 0};
    size_t verdict = ZSTD_decompressStream(stream->zstd, &out, &in);
    stream->input_start = in.pos;
    if (ZSTD_isError(verdict))
        return error_set(&stream->failure, ERROR_CORRUPT, "the zstd data is damaged: %s",
                         ZSTD_getErrorName(verdict));
    stream->frame_open = verdict != 0;
    return (ssize_t)out.pos;
}

static ssize_t step_xz(struct stream *stream)
{
    stream->xz.next_in = stream->input + stream->input_start;
    stream->xz.avail_in = stream->input_end - stream->input_start;
    stream->xz.next_out = stream->output;
    stream->xz.avail_out = OUTPUT_BYTES;
    lzma_ret verdict = lzma_code(&stream->xz, LZMA_RUN);
    stream->input_start = stream->input_end - stream->xz.avail_in;
    stream->frame_open = verdict != LZMA_STREAM_END;
    if (verdict == LZMA_MEMLIMIT_ERROR)
        return error_set(&stream->failure, ERROR_LIMIT, "the xz dictionary is too large");
    if (verdict != LZMA_OK && verdict != LZMA_STREAM_END && verdict != LZMA_BUF_ERROR)
        return error_set(&stream->failure, ERROR_CORRUPT, "the xz data is damaged");
    return (ssize_t)(OUTPUT_BYTES - stream->xz.avail_out);
}

static ssize_t step_bzip2(struct stream *stream)
{
    stream->bzip2.next_in = (char *)stream->input + stream->input_start;
    stream->bzip2.avail_in = (unsigned int)(stream->input_end - stream->input_start);
    stream->bzip2.next_out = (char *)stream->output;
    stream->bzip2.avail_out = (unsigned int)OUTPUT_BYTES;
    int verdict = BZ2_bzDecompress(&stream->bzip2);
    stream->input_start = stream->input_end - stream->bzip2.avail_in;
    stream->frame_open = verdict != BZ_STREAM_END;
    if (verdict != BZ_OK && verdict != BZ_STREAM_END)
        return error_set(&stream->failure, ERROR_CORRUPT, "the bzip2 data is damaged");
    return (ssize_t)(OUTPUT_BYTES - stream->bzip2.avail_out);
}

static ssize_t (*const steps[])(struct stream *stream) = {[STREAM_GZIP] = step_gzip,
                                                          [STREAM_ZSTD] = step_zstd,
                                                          [STREAM_XZ] = step_xz,
                                                          [STREAM_BZIP2] = step_bzip2};

/* Returns true if another compressed frame follows. For gzip, trailing data that is not a gzip
 * member is ignored, as in gzip(1) and Docker (RFC 1952 2.2). Zeros may pad an xz stream.
 * Any other trailing byte starts a frame. */
static bool another_frame(struct stream *stream)
{
    if (stream->format == STREAM_GZIP) {
        if (stream->input[stream->input_start] != 0x1f) {
            stream->input_start = stream->input_end;
            return false;
        }
        ASSERT(inflateReset(&stream->gzip) == Z_OK);
    }
    if (stream->format == STREAM_XZ && stream->input[stream->input_start] == 0) {
        stream->input_start++;
        return false;
    }
    reset_decoder(stream);
    stream->frame_open = true;
    return true;
}

static int check_output(struct stream *stream, size_t size_bytes)
{
    stream->output_bytes += size_bytes;
    if (stream->output_bytes > stream->limits.output_bytes_max)
        return error_set(&stream->failure, ERROR_LIMIT, "the data unpacks to more than %llu bytes",
                         (unsigned long long)stream->limits.output_bytes_max);
    if (stream->output_bytes > STREAM_RATIO_FLOOR_BYTES &&
        stream->output_bytes / stream->limits.ratio_max > stream->input_bytes)
        return error_set(
            &stream->failure, ERROR_LIMIT,
            "the data unpacks to more than %u times its size: rejected as a decompression bomb",
            stream->limits.ratio_max);
    return 0;
}

static int next_plain(struct stream *stream, const uint8_t **ret_data, size_t *ret_size_bytes)
{
    if (stream->input_start == stream->input_end && refill(stream) < 0)
        return -1;
    size_t size_bytes = stream->input_end - stream->input_start;
    if (check_output(stream, size_bytes) < 0)
        return -1;
    *ret_data = stream->input + stream->input_start;
    *ret_size_bytes = size_bytes;
    stream->input_start = stream->input_end;
    return 0;
}

static int next_compressed(struct stream *stream, const uint8_t **ret_data, size_t *ret_size_bytes)
{
    ssize_t produced = 0;
    bool idle = false; /* The last decompression call made no progress and needs more input. */
    while (produced == 0 && !stream->ended) {
        if (stream->input_start == stream->input_end || (idle && stream->frame_open)) {
            if (stream->input_start != stream->input_end)
                return error_set(&stream->failure, ERROR_CORRUPT, "the compressed data is damaged");
            if (refill(stream) < 0)
                return -1;
        }
        bool no_input = stream->input_start == stream->input_end;
        if (!stream->frame_open && (no_input || !another_frame(stream))) {
            stream->ended = no_input;
            continue;
        }
        size_t before = stream->input_start;
        produced = steps[stream->format](stream);
        if (produced < 0)
            return -1;
        if (produced == 0 && no_input && stream->frame_open)
            return error_set(&stream->failure, ERROR_CORRUPT, "the compressed data is truncated");
        idle = produced == 0 && stream->input_start == before;
    }
    if (check_output(stream, (size_t)produced) < 0)
        return -1;
    *ret_data = stream->output;
    *ret_size_bytes = (size_t)produced;
    return 0;
}

static void *decompress_ahead(void *context)
{
    struct stream *stream = context;
    const uint8_t *data = NULL;
    size_t size_bytes = 0;
    while ((stream->output = ring_reserve(stream->ring)) != NULL &&
           next_compressed(stream, &data, &size_bytes) == 0 && size_bytes > 0)
        ring_submit(stream->ring, size_bytes);
    ring_close(stream->ring);
    return NULL;
}

/* Decompression is the slowest step of unpacking a layer and cannot be divided, so it gets a thread
 * that does nothing else. If that cannot be started, the caller continues to decompress. */
static void start_thread(struct stream *stream)
{
    struct error ignored = ERROR_INIT;
    stream->ring = ring_new();
    if (thread_start(&stream->thread, 0, decompress_ahead, stream, &ignored) == 0)
        return;
    ring_free(stream->ring);
    stream->ring = NULL;
}

static int next_from_worker(struct stream *stream, const uint8_t **ret_data, size_t *ret_size_bytes)
{
    struct bytes chunk = {stream->input, 0};
    int type = stream->ended ? WORKER_DONE
                             : worker_receive(&stream->worker.channel, OUTPUT_BYTES, &chunk,
                                              &stream->failure);
    if (type < 0)
        return -1;
    stream->ended = type == WORKER_DONE;
    if (stream->ended != (chunk.size_bytes == 0) ||
        chunk.size_bytes > stream->limits.output_bytes_max - stream->output_bytes)
        return worker_reject(&stream->failure);
    stream->output_bytes += chunk.size_bytes;
    *ret_data = chunk.data;
    *ret_size_bytes = chunk.size_bytes;
    return 0;
}

static int next(struct stream *stream, const uint8_t **ret_data, size_t *ret_size_bytes)
{
    if (stream->ring != NULL) {
        *ret_data = stream->buffer;
        *ret_size_bytes = 0;
        bool has_chunk = ring_take(stream->ring, ret_data, ret_size_bytes);
        return has_chunk || stream->failure.code == ERROR_NONE ? 0 : -1;
    }
    if (stream->failure.code != ERROR_NONE)
        return -1;
    if (stream->format == STREAM_PLAIN)
        return next_plain(stream, ret_data, ret_size_bytes);
    if (stream->worker.pid != 0)
        return next_from_worker(stream, ret_data, ret_size_bytes);
    bool was_small = stream->output_bytes <= RING_WORTHWHILE_BYTES;
    if (next_compressed(stream, ret_data, ret_size_bytes) < 0)
        return -1;
    if (was_small && stream->output_bytes > RING_WORTHWHILE_BYTES)
        start_thread(stream);
    return 0;
}

int stream_next(struct stream *stream, const uint8_t **ret_data, size_t *ret_size_bytes,
                struct error *error)
{
    int result = next(stream, ret_data, ret_size_bytes);
    if (result < 0)
        *error = stream->failure;
    return result;
}

/* ---- Decompressing in a worker */

static int run_decompressor(struct worker_task *task, struct error *error)
{
    const struct stream_request *request = (const void *)task->request.data;
    struct stream *stream = allocate(task->input_fd, &request->limits);
    struct bytes chunk = {.data = NULL};
    stream->format = request->format;
    stream->input_bytes = stream->input_end = request->magic_bytes;
    memcpy(stream->input, request->magic, request->magic_bytes);
    int result = prepare(stream);
    while (result == 0 &&
           (result = stream_next(stream, &chunk.data, &chunk.size_bytes, error)) == 0 &&
           chunk.size_bytes > 0)
        result = worker_send(&task->channel, STREAM_CHUNK, chunk.data, chunk.size_bytes, error);
    stream_free(stream);
    return result;
}

static const struct worker_kind decompressor = {.name = "decompress", .run = run_decompressor};
WORKER_REGISTER(decompressor)

static int start_decompressor(struct stream *stream)
{
    struct stream_request request = {stream->format, stream->limits, {0}, stream->input_end};
    const struct worker_options options = {.kind = &decompressor,
                                           .request = WORKER_BYTES_OF(request),
                                           .input_fd = stream->fd,
                                           .cancelled = stream->cancelled};
    memcpy(request.magic, stream->input, request.magic_bytes);
    return stream->format == STREAM_PLAIN
               ? 0
               : worker_start(&options, &stream->worker, &stream->failure);
}

int stream_new_sandboxed(int fd, const struct stream_limits *limits, const atomic_bool *cancelled,
                         struct stream **ret_stream, struct error *error)
{
    struct stream *stream = allocate(fd, limits);
    stream->cancelled = cancelled;
    return create(stream, true, start_decompressor, ret_stream, error);
}
