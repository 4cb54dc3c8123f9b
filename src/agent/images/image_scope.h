/* Decides which namespaces may use an image in the node's store (docs/adr/0053).
 *
 * - The files of a pipeline step belong to the namespace in their name, under any name or digest.
 * - So does an image that was built or loaded in a namespace (namespace_images.h).
 * - An image pulled with imagePullSecrets is private. A pod uses the stored copy only if it has
 *   pull secrets and the registry has accepted those of its namespace before. Any other pod must
 *   contact the registry.
 * - An image that came from a peer without the registry's consent is private too, because it may
 *   be private there.
 * - No pod may use the data of a source volume as an image, or as a layer of one.
 * - All other images are public: those loaded by an administrator or pulled without secrets.
 *
 * The file private-images/ID in the data directory lists the namespaces of a private image, one per
 * line, and image-origins/ID lists the repositories that have served an image. `secrets` is a list
 * as in pull_secrets.h, "NAMESPACE/NAME,...", or "". */
#ifndef SHOAL_AGENT_IMAGES_IMAGE_SCOPE_H
#define SHOAL_AGENT_IMAGES_IMAGE_SCOPE_H

#include "image/store.h"

/* Fails with ERROR_DENIED if the reference names the files or an image of another namespace. */
int image_scope_check_name(const char *reference, const char *namespace_name, struct error *error);
/* Performs the same check on a stored image, which may have been found by digest. */
int image_scope_check(const struct image *image, const char *namespace_name, struct error *error);
/* For a pod that only an administrator may create. Fails with ERROR_DENIED if the image is one of
 * the namespace's, whose tags its users control, unless `name` has the image's digest. */
int image_scope_check_privileged(const struct image *image, const char *namespace_name,
                                 const char *name, struct error *error);

/* Returns true if a pod with these secrets may use the stored image without contacting its
 * registry. Reads one small file. */
bool image_scope_is_granted(const char *data_dir, const struct image_known *image,
                            const char *secrets);
/* Does the same for the image that `reference` has found. The store ignores the name in
 * NAME@DIGEST, so that repository must also have served the image. */
bool image_scope_is_usable(const char *data_dir, const struct image_known *image,
                           const struct image_reference *reference, const char *secrets);
/* Makes an image private before it enters the store, so that no crash or race can leave it public.
 * Also removes the records of deleted images. Call it from the store's `before_add`. */
int image_scope_prepare(const char *data_dir, struct image_store *store, const char *id,
                        struct error *error);
/* Records a successful pull with these secrets. A pull without secrets makes the image public.
 * Thread-safe. */
int image_scope_grant(const char *data_dir, const struct image_known *image, const char *secrets,
                      struct error *error);
/* Records that the repository has served the image. Thread-safe. */
int image_scope_add_origin(const char *data_dir, const struct image_known *image,
                           const char *repository, struct error *error);

#endif
