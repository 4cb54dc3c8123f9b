/* This node's copies of the data of source volumes (docs/adr/0201). Each is an image in the store,
 * which no pod can name, and has a record in the cluster (model/object/source_copy.h). */
#ifndef SHOAL_AGENT_IMAGES_SOURCES_COPIES_H
#define SHOAL_AGENT_IMAGES_SOURCES_COPIES_H

#include "image/reference.h"
#include "shoal/sources.h"

struct agent;

#define SOURCE_IMAGE_PREFIX "sources.shoal.dev/"

/* Formats the name of a copy's image, and returns `ret_image`. */
const char *source_copy_image(const char *name, char ret_image[static IMAGE_REFERENCE_BYTES_MAX]);
/* Does the reverse for an image with SOURCE_IMAGE_PREFIX. */
void source_copy_name(const char *image, char ret_name[static MODEL_SOURCE_NAME_BYTES]);

/* Writes the record, with the current time as that of its last use. */
void source_copy_publish(struct agent *agent, const struct model_source_copy *copy);
void source_copy_withdraw(struct agent *agent, const struct model_source_copy *copy);
/* Notes that a pod starts with the copy, because it may end before unused_copies.c sees its pin. */
void source_copy_note_use(struct agent *agent, const char *name);

#endif
