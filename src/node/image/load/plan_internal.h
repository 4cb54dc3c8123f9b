/* Internals of load planning, shared by plan.c and the format parsers plan_oci.c and
 * plan_docker.c. */
#ifndef SHOAL_IMAGE_LOAD_PLAN_INTERNAL_H
#define SHOAL_IMAGE_LOAD_PLAN_INTERNAL_H

#include "src/node/image/load/plan.h"

/* Maximum manifests and indexes to visit. Indexes can share entries, so a small archive could
 * otherwise cause many visits. */
#define PLAN_DOCUMENTS_MAX 512

struct planner {
    const struct bundle *bundle;
    const struct image_load_options *options;
    const char *architecture; /* The required architecture. */
    struct image_strings *warnings;
    struct plan plan;
    struct error mismatch;    /* Describes the last image skipped for its platform. */
    uint32_t documents_count; /* Manifests and indexes visited, at most PLAN_DOCUMENTS_MAX. */
};

/* The result of planning one image. */
enum {
    PLAN_ADDED = 1,
    /* The image is for another platform; `planner->mismatch` has the details. */
    PLAN_OTHER_PLATFORM = 0,
    PLAN_FAILED = -1,
};

/* Starts an image from its configuration: checks the architecture and fills in the ID and the
 * layers' diff IDs. `layers_count` is the number of layers that the archive lists. plan_image_end()
 * adds the image to the plan. */
int plan_image_begin(struct planner *planner, const struct bundle_file *config, size_t layers_count,
                     struct plan_image *image, struct error *error);
/* Adds the image to the plan, or merges it with an identical one. Takes ownership of `image`. */
int plan_image_end(struct planner *planner, struct plan_image *image, struct plan_image **ret_image,
                   struct error *error);
void plan_image_fini(struct plan_image *image);

/* Adds a full reference. An invalid one only causes a warning. */
void plan_name(struct planner *planner, struct plan_image *image, const char *text);
/* Names the image by combining the load's `name` option with `word`, which may be "". */
void plan_name_word(struct planner *planner, struct plan_image *image, const char *word);

int plan_oci(struct planner *planner, const struct bundle_file *index, struct error *error);
int plan_docker(struct planner *planner, const struct bundle_file *list, struct error *error);
/* For an archive in both Docker and OCI format, adds the names in manifest.json to the images found
 * in the OCI layout. */
int plan_docker_names(struct planner *planner, const struct bundle_file *list, struct error *error);

#endif
