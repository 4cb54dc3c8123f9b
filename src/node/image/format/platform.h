/* Checks whether an image's operating system and architecture match this node. OCI uses Go's GOARCH
 * names. */
#ifndef SHOAL_IMAGE_FORMAT_PLATFORM_H
#define SHOAL_IMAGE_FORMAT_PLATFORM_H

#include "src/node/image/format/manifest.h"

/* Returns true if the platform matches or is unspecified. */
bool platform_fits(const char *wanted_architecture, const char *os, const char *architecture);
/* Scores an index entry: 0 for a mismatch, 1 if unspecified, 2 for a variant, 3 for an exact
 * match. */
int platform_fitness(const char *wanted_architecture, const struct descriptor *descriptor);
#define PLATFORM_FITNESS_MAX 3
/* Sets `error` to a message that lists the available platforms. */
void platform_mismatch(const char *wanted_architecture, const struct descriptors *members,
                       struct error *error);

#endif
