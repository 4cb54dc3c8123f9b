#include "image/digest.h"

#include <openssl/evp.h>
#include <string.h>

#include "base/ascii.h"
#include "base/assert.h"
#include "base/memory.h"
#include "os/thread.h"
#include "src/node/image/ring.h"

/* Without SHA instructions, hashing is the slowest part of a load, so a thread hashes large inputs.
 * That thread owns `context` while `ring` is set. */
struct digest {
    EVP_MD_CTX *context;
    uint64_t bytes_count;
    struct ring *ring;
    pthread_t thread;
    uint8_t *chunk; /* Reserved in the ring. */
    size_t filled_bytes;
};

static void digest_start(struct digest *digest)
{
    /* Fails only if memory is exhausted or the library lacks SHA-256. */
    ASSERT(EVP_DigestInit_ex(digest->context, EVP_sha256(), NULL) == 1);
    digest->bytes_count = 0;
}

static void *hash_chunks(void *context)
{
    struct digest *digest = context;
    const uint8_t *data = NULL;
    size_t size_bytes = 0;
    while (ring_take(digest->ring, &data, &size_bytes))
        ASSERT(EVP_DigestUpdate(digest->context, data, size_bytes) == 1);
    return NULL;
}

/* If the thread cannot be started, the caller continues to hash. */
static void start_thread(struct digest *digest)
{
    struct error ignored = ERROR_INIT;
    digest->ring = ring_new();
    digest->chunk = ring_reserve(digest->ring);
    digest->filled_bytes = 0;
    if (thread_start(&digest->thread, 0, hash_chunks, digest, &ignored) == 0)
        return;
    ring_free(digest->ring);
    digest->ring = NULL;
}

static void pass_to_thread(struct digest *digest, const uint8_t *data, size_t size_bytes)
{
    while (size_bytes > 0) {
        size_t free_bytes = RING_CHUNK_BYTES_MAX - digest->filled_bytes;
        size_t part_bytes = size_bytes < free_bytes ? size_bytes : free_bytes;
        memcpy(digest->chunk + digest->filled_bytes, data, part_bytes);
        digest->filled_bytes += part_bytes;
        data += part_bytes;
        size_bytes -= part_bytes;
        if (digest->filled_bytes == RING_CHUNK_BYTES_MAX) {
            ring_submit(digest->ring, digest->filled_bytes);
            digest->chunk = ring_reserve(digest->ring);
            digest->filled_bytes = 0;
        }
    }
}

/* Waits until all data has been hashed. */
static void stop_thread(struct digest *digest)
{
    if (digest->ring == NULL)
        return;
    ring_submit(digest->ring, digest->filled_bytes);
    ring_close(digest->ring);
    ASSERT(pthread_join(digest->thread, NULL) == 0);
    ring_free(digest->ring);
    digest->ring = NULL;
}

struct digest *digest_new(void)
{
    struct digest *digest = MEM_NEW(struct digest);
    digest->context = EVP_MD_CTX_new();
    ASSERT(digest->context != NULL);
    digest_start(digest);
    return digest;
}

void digest_free(struct digest *digest)
{
    if (digest == NULL)
        return;
    stop_thread(digest);
    EVP_MD_CTX_free(digest->context);
    mem_free(digest);
}

void digest_add(struct digest *digest, const void *data, size_t size_bytes)
{
    if (size_bytes == 0)
        return;
    bool was_small = digest->bytes_count <= RING_WORTHWHILE_BYTES;
    digest->bytes_count += size_bytes;
    if (was_small && digest->bytes_count > RING_WORTHWHILE_BYTES)
        start_thread(digest);
    if (digest->ring != NULL)
        pass_to_thread(digest, data, size_bytes);
    else
        ASSERT(EVP_DigestUpdate(digest->context, data, size_bytes) == 1);
}

void digest_take(struct digest *digest, char text[static IMAGE_DIGEST_BYTES_MAX])
{
    unsigned char raw[EVP_MAX_MD_SIZE];
    unsigned int raw_bytes = 0;
    stop_thread(digest);
    ASSERT(EVP_DigestFinal_ex(digest->context, raw, &raw_bytes) == 1);
    ASSERT(raw_bytes == 32);
    hex_encode(raw, raw_bytes, stpcpy(text, "sha256:"));
    digest_start(digest);
}

void digest_of(const void *data, size_t size_bytes, char text[static IMAGE_DIGEST_BYTES_MAX])
{
    struct digest *digest = digest_new();
    digest_add(digest, data, size_bytes);
    digest_take(digest, text);
    digest_free(digest);
}

const char *digest_hex(const char *text)
{
    ASSERT(image_digest_is_valid(text));
    return text + strlen("sha256:");
}
