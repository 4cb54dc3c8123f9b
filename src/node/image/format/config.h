/* Parses image configurations (OCI image-spec 1.1 config.md; Docker's format only adds fields). */
#ifndef SHOAL_IMAGE_FORMAT_CONFIG_H
#define SHOAL_IMAGE_FORMAT_CONFIG_H

#include <stddef.h>

#include "base/error.h"
#include "image/image.h"

/* Parses a configuration and its layers' diff IDs, bottom layer first. Free them with config_fini()
 * and image_strings_fini(). The outputs are unchanged on failure. */
int config_parse(const char *text, size_t size_bytes, struct image_config *ret_config,
                 struct image_strings *ret_diff_ids, struct error *error);
void config_fini(struct image_config *config);

#endif
