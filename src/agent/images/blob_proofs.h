/* Knows which namespaces have shown that they may read a blob (docs/adr/0218).
 *
 * A tenant's own registry can list any digest in a manifest, so a manifest proves nothing. A blob
 * is proven if a registry has sent its bytes to a pull, or if it is part of a stored image that the
 * puller may use. A proof by a pull without secrets holds for every namespace. `secrets` is a list
 * as in pull_secrets.h, of which only the namespace matters. All functions are thread-safe. */
#ifndef SHOAL_AGENT_IMAGES_BLOB_PROOFS_H
#define SHOAL_AGENT_IMAGES_BLOB_PROOFS_H

#include "image/source.h"

/* Borrows both arguments. */
struct blob_proofs *blob_proofs_new(const char *data_dir, struct image_store *store);
void blob_proofs_free(struct blob_proofs *proofs); /* Accepts NULL. */

/* Unless `diff_id` is NULL, the blob must also be known to unpack to that layer. Reads small files.
 */
bool blob_proofs_have(struct blob_proofs *proofs, const char *secrets, const char *digest,
                      const char *diff_id);
/* Records a proof in memory. The oldest are forgotten, which only costs another download. */
void blob_proofs_add(struct blob_proofs *proofs, const char *secrets,
                     const struct image_verified_blob *blob);
/* Downloads the whole blob from `registry`, and discards it. Fails unless it has the right digest.
 */
int blob_proofs_download(const struct image_source *registry,
                         const struct image_reference *reference,
                         const struct image_verified_blob *blob, struct error *error);

#endif
