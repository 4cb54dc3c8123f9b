/* Declarations shared by bundle.c, bundle_reader.c and bundle_worker.c. */
#ifndef SHOAL_IMAGE_LOAD_BUNDLE_INTERNAL_H
#define SHOAL_IMAGE_LOAD_BUNDLE_INTERNAL_H

#include "src/node/image/load/bundle.h"
#include "worker/worker.h"

/* Reads the archive on its input. Its request is a `struct image_limits`. */
extern const struct worker_kind bundle_worker;

/* That worker's messages. Each but BUNDLE_DATA is an entry, and its body is the name. */
enum bundle_message {
    BUNDLE_OTHER = 1,
    BUNDLE_FILE,
    BUNDLE_HARD_LINK, /* Both kinds of link add a NUL and the target to the body. */
    BUNDLE_SYMBOLIC_LINK,
    BUNDLE_DATA, /* The next piece of the file. An empty one ends it. */
};
#define BUNDLE_MESSAGE_BYTES_MAX ((size_t)1 << 20)

/* Adds the file to the bundle. As in a tar, it replaces an earlier file of the same name. */
void bundle_put(struct bundle *bundle, struct bundle_file *file);

#endif
