/* Fields, columns and checks that several kinds share. */
#ifndef SHOAL_SPEC_KINDS_COMMON_H
#define SHOAL_SPEC_KINDS_COMMON_H

#include "../check.h"
#include "../json.h"
#include "../schema.h"
#include "spec/column.h"
#include "spec/field.h"

#define SPEC_SECONDS_MAX 2147483647

/* The fields that every user-writable kind starts and ends with. */
#define SPEC_FIELDS_BEGIN                                                                          \
    {.name = "apiVersion", .type = SPEC_TYPE_STRING, .required = true},                            \
        {.name = "kind", .type = SPEC_TYPE_STRING, .required = true},                              \
    {                                                                                              \
        .name = "metadata", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_object_meta,          \
        .fallback = "{}"                                                                           \
    }
#define SPEC_FIELD_STATUS                                                                          \
    {                                                                                              \
        .name = "status", .support = SPEC_SERVER                                                   \
    }

/* A workload's pod template: metadata and spec. */
extern const struct spec_schema_object spec_schema_pod_template;
extern const struct spec_schema_object spec_schema_job_spec;
/* core/v1 ObjectReference. */
extern const struct spec_schema_object spec_schema_object_reference;

/* Reports an error if the selector does not match the template's labels. */
void spec_check_selection(struct spec_checker *checker, const json_t *object,
                          const struct spec_path *path);
/* Reports an error if `field` of the spec changed. `why` tells the user what to do instead. */
void spec_check_unchanged(struct spec_checker *checker, const json_t *before, const json_t *after,
                          const char *field, const char *why);

/* Reports an error if `size_bytes`, the decoded size of a Secret or ConfigMap, is too large. */
void spec_check_data_size(struct spec_checker *checker, size_t size_bytes,
                          const struct spec_path *path);

/* Reports each of `fields` that changed if `before` is marked immutable. */
void spec_check_immutable(struct spec_checker *checker, const json_t *before, const json_t *after,
                          const char *const *fields, size_t count, const char *kind);

/* Reports an error if `address` cannot be a Service endpoint. */
void spec_check_endpoint_address(struct spec_checker *checker, const json_t *address,
                                 const struct spec_path *path);

/* Validates the schedule and timeZone fields of a spec. */
void spec_check_schedule(struct spec_checker *checker, json_t *object,
                         const struct spec_path *path);
extern const char *const spec_concurrency_policies[];
#define SPEC_HISTORY_MAX 1000 /* Finished runs to keep. */

/* Fill functions for columns. */
void spec_cell_age(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);
/* Shows the time from status.startTime to status.completionTime or now. */
void spec_cell_duration(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);
void spec_cell_containers(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);
void spec_cell_images(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);
void spec_cell_selector(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);
/* Appends pairs as "a=1,b=2". */
void spec_cell_pairs(json_t *pairs, struct spec_cell *cell);

/* clang-format off */
#define SPEC_COLUMN_AGE {"Age", "string", false, spec_cell_age, NULL}
/* Workload columns for `get -o wide`. */
#define SPEC_COLUMNS_TEMPLATE                                                                      \
    {"Containers", "string", true, spec_cell_containers, NULL},                                    \
    {"Images", "string", true, spec_cell_images, NULL}
#define SPEC_COLUMN_SELECTOR {"Selector", "string", true, spec_cell_selector, NULL}
/* clang-format on */

#define SPEC_LIST(array) .array = (array), .array##_count = SPEC_COUNT(array)

#endif
