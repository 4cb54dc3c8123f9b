/* Replicates images that a user loaded on any node. A LoadedImage object maps the name to a digest
 * for the whole cluster. Three nodes with the image's architecture keep a copy, so that the image
 * survives the loss of the original node. The digest determines which three. */
#ifndef SHOAL_AGENT_IMAGES_LOADED_IMAGES_H
#define SHOAL_AGENT_IMAGES_LOADED_IMAGES_H

#include <jansson.h>

#include "base/buf.h"
#include "image/image.h"
#include "image/reference.h"

struct agent;
struct store_object;

#define LOADED_REPLICAS_MAX 3

struct loaded_image {
    char name[IMAGE_REFERENCE_BYTES_MAX]; /* The image name in canonical form. */
    char digest[IMAGE_DIGEST_BYTES_MAX];  /* Digest of the manifest. */
    char architecture[16];                /* "" if unknown. */
    uint64_t node;                        /* The node where it was loaded. */
    uint64_t size_bytes;                  /* Disk usage; 0 unless the image is a namespace's. */
    uint64_t created_wall_ms;             /* When the object was created. */
    bool has_owner;
    bool is_tag; /* A tag of a namespace's image (namespace_images.h). */
};

/* Returns false unless the object, which any node may have written, is a valid LoadedImage. */
bool loaded_parse(const struct store_object *object, struct loaded_image *ret_image);
/* Looks up a loaded image by name. Returns false if there is none. */
bool loaded_find(struct agent *agent, const struct image_reference *reference,
                 struct loaded_image *ret_image);

/* Visits the objects of a namespace's images and tags, or of all namespaces if it is NULL. */
void loaded_each_in(struct agent *agent, const char *namespace_name,
                    void (*visit)(void *context, const struct loaded_image *image), void *context);
/* Unless `ret_owner` is NULL, it receives an owner reference, or NULL for a built-in namespace. */
bool loaded_namespace_exists(struct agent *agent, const char *namespace_name, json_t **ret_owner);

/* `error` is NULL if every object was written. */
typedef void loaded_done(void *user, const struct error *error);
/* Announces locally loaded images. Calls `done` once the objects are written and at least one other
 * node has the images, or after LOADED_COPY_MS_MAX. Takes ownership of `references`. */
void loaded_announce(struct agent *agent, struct image_strings *references, loaded_done *done,
                     void *user);
/* Like loaded_announce(), but writes an object with the name, digest and size of each element. */
void loaded_announce_objects(struct agent *agent, const struct loaded_image *images, size_t count,
                             loaded_done *done, void *user);
#define LOADED_COPY_MS_MAX 60000

/* Deletes the name of a manually loaded image from the cluster. `reply` is called later on the
 * event loop, with ERROR_NOT_FOUND if no such image was loaded. */
void loaded_forget(struct agent *agent, const struct image_reference *reference,
                   void (*reply)(void *user, enum error_code code, const char *message,
                                 struct bytes object),
                   void *user);

/* Makes the Namespace the owner of an object that was written before it existed, as in a restore.
 */
void loaded_adopt(struct agent *agent, const char *name);

/* Fetches the images that this node should keep. Runs periodically and after a LoadedImage
 * changes. */
void loaded_reconcile(struct agent *agent);
void loaded_changed(struct agent *agent, struct bytes key);

#endif
