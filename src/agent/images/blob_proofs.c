/* Remembers which namespaces have proven that they may read a blob. Without a proof, a tenant who
 * knows a digest could get another tenant's private layer from the node's store. */
#include "src/agent/images/blob_proofs.h"

#include <pthread.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "seal/digest.h"
#include "src/agent/images/image_scope.h"

#define REMEMBERED_PROOFS_MAX 8192

struct proof {
    uint8_t hash[SEAL_DIGEST_BYTES];
};

struct blob_proofs {
    const char *data_dir;
    struct image_store *store;
    pthread_mutex_t lock; /* Guards the ring. */
    uint64_t added_count;
    struct proof ring[REMEMBERED_PROOFS_MAX];
};

struct blob_proofs *blob_proofs_new(const char *data_dir, struct image_store *store)
{
    struct blob_proofs *proofs = MEM_NEW(struct blob_proofs);
    proofs->data_dir = data_dir;
    proofs->store = store;
    ASSERT(pthread_mutex_init(&proofs->lock, NULL) == 0);
    return proofs;
}

void blob_proofs_free(struct blob_proofs *proofs)
{
    if (proofs != NULL)
        pthread_mutex_destroy(&proofs->lock);
    mem_free(proofs);
}

/* ---- Recent pulls */

static struct proof proof_of(const char *secrets, const char *digest, const char *diff_id)
{
    struct proof proof;
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%.*s/%s/%s", (int)strcspn(secrets, "/"), secrets, digest,
               string_or_empty(diff_id));
    seal_digest(bytes_of_buf(&text), proof.hash);
    return proof;
}

static bool is_remembered(struct blob_proofs *proofs, struct proof proof)
{
    bool found = false;
    pthread_mutex_lock(&proofs->lock);
    for (size_t i = 0; !found && i < proofs->added_count && i < REMEMBERED_PROOFS_MAX; i++)
        found = memcmp(&proofs->ring[i], &proof, sizeof(proof)) == 0;
    pthread_mutex_unlock(&proofs->lock);
    return found;
}

static void remember_proof(struct blob_proofs *proofs, struct proof proof)
{
    if (is_remembered(proofs, proof))
        return;
    pthread_mutex_lock(&proofs->lock);
    proofs->ring[proofs->added_count++ % REMEMBERED_PROOFS_MAX] = proof;
    pthread_mutex_unlock(&proofs->lock);
}

void blob_proofs_add(struct blob_proofs *proofs, const char *secrets,
                     const struct image_verified_blob *blob)
{
    remember_proof(proofs, proof_of(secrets, blob->digest, NULL));
    remember_proof(proofs, proof_of(secrets, blob->digest, blob->diff_id));
}

/* ---- Stored images */

static bool may_use_stored(const struct blob_proofs *proofs, const char *secrets, const char *id)
{
    MEM_AUTO char *namespace_name = mem_strndup(secrets, strcspn(secrets, "/"));
    struct image_reference reference;
    struct image_known known;
    struct image *image = NULL;
    const bool may_use = image_reference_parse(id, &reference, &ERROR_INIT) == 0 &&
                         image_store_has(proofs->store, &reference, &known) &&
                         image_scope_is_granted(proofs->data_dir, &known, secrets) &&
                         image_store_find(proofs->store, id, &image, &ERROR_INIT) == 0 &&
                         image_scope_check(image, namespace_name, &ERROR_INIT) == 0;
    image_free(image);
    return may_use;
}

bool blob_proofs_have(struct blob_proofs *proofs, const char *secrets, const char *digest,
                      const char *diff_id)
{
    if (is_remembered(proofs, proof_of("", digest, diff_id)) ||
        is_remembered(proofs, proof_of(secrets, digest, diff_id)))
        return true;
    struct image_strings ids = {.items = NULL};
    bool found = false;
    image_store_list_users(proofs->store, digest, diff_id, &ids);
    for (size_t i = 0; !found && i < ids.count; i++)
        found = may_use_stored(proofs, secrets, ids.items[i]);
    image_strings_fini(&ids);
    return found;
}

/* ---- Downloading */

struct proof_download {
    struct digest *digest;
    uint64_t left_bytes;
};

static int reject_proof(struct error *error)
{
    return error_set(error, ERROR_DENIED, "the registry sent other data for this blob");
}

static int on_proof_bytes(void *context, const void *data, size_t size_bytes, struct error *error)
{
    struct proof_download *download = context;
    if (size_bytes > download->left_bytes)
        return reject_proof(error);
    download->left_bytes -= size_bytes;
    digest_add(download->digest, data, size_bytes);
    return 0;
}

int blob_proofs_download(const struct image_source *registry,
                         const struct image_reference *reference,
                         const struct image_verified_blob *blob, struct error *error)
{
    struct proof_download download = {digest_new(), blob->size_bytes};
    const struct image_sink sink = {.context = &download, .write = on_proof_bytes};
    char found[IMAGE_DIGEST_BYTES_MAX];
    const int result = registry->blob(registry->context, reference, blob->digest, blob->size_bytes,
                                      0, &sink, error);
    digest_take(download.digest, found);
    digest_free(download.digest);
    if (result < 0)
        return -1;
    return string_equal(found, blob->digest) ? 0 : reject_proof(error);
}
