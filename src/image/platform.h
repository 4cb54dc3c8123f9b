/* Which images run here: operating system and processor, in the words of OCI (Go's GOARCH). */
#ifndef SHOAL_IMAGE_PLATFORM_H
#define SHOAL_IMAGE_PLATFORM_H

#include <stdbool.h>

#include "manifest.h"

/* An image that does not say what it is for fits. */
bool platform_fits(const char *wanted_architecture, const char *os, const char *architecture);
/* How well a member of an index fits: 0 not at all, 1 it does not say, 2 with a variant, 3 exactly.
 */
int platform_fitness(const char *wanted_architecture, const struct descriptor *descriptor);
#define PLATFORM_FITNESS_MAX 3
/* "there is no image for linux/amd64 in it, only for: ..." */
void platform_mismatch(const char *wanted_architecture, const struct descriptors *members,
                       struct error *error);

#endif
