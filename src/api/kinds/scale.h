/* Builds the Scale object (autoscaling/v1) of a workload or a custom object. */
#ifndef SHOAL_API_KINDS_SCALE_H
#define SHOAL_API_KINDS_SCALE_H

#include "src/api/request/request.h"

/* The dotted paths of the fields that a Scale shows. */
struct scale_paths {
    const char *desired, *actual;
    const char *selector; /* NULL for a workload, whose selector is not a string. */
};
extern const struct scale_paths workload_paths;
struct scale_paths scale_paths_of(const struct model_kind_info *kind);
/* Builds the Scale object of a workload. Takes ownership of `workload`. */
json_t *scale_of(json_t *workload, struct scale_paths paths);
/* Returns the Scale of an object as clients see it. Takes ownership of `object`. */
json_t *scale_of_object(const struct model_kind_info *kind, json_t *object);

#endif
