/* The images that belong to a namespace (docs/adr/0095, image/namespace.h).
 *
 * Each has a LoadedImage object under its stored name, which replicates it. Each of its tags is
 * another LoadedImage object with the same digest, such as
 * "namespaces.shoal.dev/shop/docker.io/library/web:latest". Tags are not in the store. */
#ifndef SHOAL_AGENT_IMAGES_NAMESPACE_IMAGES_H
#define SHOAL_AGENT_IMAGES_NAMESPACE_IMAGES_H

#include "api/host/images.h"
#include "image/namespace.h"
#include "src/agent/images/loaded_images.h"

/* Limits for one namespace. A layer counts once for each image that has it. */
#define NAMESPACE_IMAGES_COUNT_MAX 100
#define NAMESPACE_IMAGES_TAGS_MAX  300
#define NAMESPACE_IMAGES_BYTES_MAX ((uint64_t)100 << 30)

/* Returns the name of the image that a pod of the namespace means by `name`: the stored name of one
 * of the namespace's images, in `buffer`, or else `name` itself. A `pinned_digest` other than ""
 * overrides the tag. `namespace_name` may be NULL. See also model/pod/local_image.h. */
const char *namespace_images_resolve(struct agent *agent, const char *namespace_name,
                                     const char *name, const char *pinned_digest,
                                     char buffer[static IMAGE_REFERENCE_BYTES_MAX]);
/* Does the same for builds and for the `image` commands, where a name need not be local. */
const char *namespace_images_resolve_any(struct agent *agent, const char *namespace_name,
                                         const char *name,
                                         char buffer[static IMAGE_REFERENCE_BYTES_MAX]);
/* Finds a stored image that the namespace may use without contacting a registry. A NULL namespace
 * stands for a cluster administrator. Fails with ERROR_NOT_FOUND if the image must be fetched
 * first, and with ERROR_DENIED if it belongs to another namespace. */
int namespace_images_find(struct agent *agent, const char *namespace_name, const char *name,
                          const char *secrets, struct image **ret_image, struct error *error);

/* Announces stored images under `tags`, each "NAME:TAG@DIGEST", like loaded_announce(). Fails
 * without calling `done` if a tag is unsuitable or the namespace would exceed a limit. */
int namespace_images_announce(struct agent *agent, const char *namespace_name,
                              const struct image_strings *tags, loaded_done *done, void *user,
                              struct error *error);
/* Returns true if one more image of this size is within the namespace's limits. */
bool namespace_images_has_room(struct agent *agent, const char *namespace_name,
                               uint64_t size_bytes);

/* Implement `struct api_host_images`. */
void namespace_images_each(void *context, const char *namespace_name,
                           void (*each)(void *user, const struct api_image *image), void *user);
void namespace_images_remove(void *context, const char *namespace_name, const char *name,
                             void (*reply)(void *user, enum error_code code, const char *message,
                                           struct bytes object),
                             void *user);

/* ---- namespace_image_gc.c */
/* Deletes the objects of images that have no tag and that no workload or revision uses, and this
 * node's copies of images that have no object. Restores the object of a copy that is still needed.
 * Call it every few seconds. */
void namespace_gc_run(struct agent *agent);
/* Does that at once for a few uploads of runs that have ended. A loop of short runs would otherwise
 * reach the namespace's limit before its first upload is old enough. */
void namespace_gc_release_uploads(struct agent *agent, const char *namespace_name);
/* Returns true if a workload, a revision or a tag other than `removed_tag` refers to the image. */
bool namespace_gc_is_needed(struct agent *agent, const char *namespace_name, const char *digest,
                            const char *removed_tag);
/* Deletes the image's object unless it is needed. */
void namespace_gc_release(struct agent *agent, const char *namespace_name, const char *digest,
                          const char *removed_tag);

#endif
