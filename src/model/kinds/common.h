/* Fields, columns and checks that several kinds share. */
#ifndef SHOAL_MODEL_KINDS_COMMON_H
#define SHOAL_MODEL_KINDS_COMMON_H

#include "base/array.h"
#include "model/encoding/json_field.h"
#include "model/table/column.h"
#include "src/model/encoding/json/json.h"
#include "src/model/schema/tables.h"
#include "src/model/validation/checker.h"

#define MODEL_SECONDS_MAX 2147483647

/* The `keeps_replaced` of the kinds that people edit. The dashboard shows what changed in them. */
bool model_keeps_small(struct bytes body, struct memo *memo);

/* Reports an error if the selector does not match the template's labels. */
void model_check_selection(struct model_checker *checker, const json_t *object,
                           const struct model_path *path);
/* Checks the selector and the template in the spec of a workload whose pods run forever. `kind` is
 * its name in messages. */
void model_check_long_running(struct model_checker *checker, const json_t *object,
                              const struct model_path *path, const char *kind);
/* Reports an error if `field` of the spec changed. `why` tells the user what to do instead. */
void model_check_unchanged(struct model_checker *checker, const json_t *before, const json_t *after,
                           const char *field, const char *why);

/* Like `model_check_unchanged`, but for a dotted path from the top of the object. */
void model_check_fixed(struct model_checker *checker, const json_t *before, const json_t *after,
                       const char *field, enum model_reason reason, const char *why);

/* Reports an error if `size_bytes`, the decoded size of a Secret or ConfigMap, is too large. */
void model_check_data_size(struct model_checker *checker, size_t size_bytes,
                           const struct model_path *path);

/* If `before` is marked immutable, reports an error for each of `fields` that changed. */
void model_check_immutable(struct model_checker *checker, const json_t *before, const json_t *after,
                           const char *const *fields, size_t count, const char *kind);

/* Validates the IP address of an endpoint. If `is_used`, also reports one that Services skip. */
void model_check_endpoint_address(struct model_checker *checker, const char *text, bool is_used,
                                  const struct model_path *path);

/* Fill functions for columns. */
void model_cell_age(const json_t *object, struct model_cell *cell);
/* Shows the time from status.startTime to status.completionTime, or to now if that is unset. */
void model_cell_duration(const json_t *object, struct model_cell *cell);
/* Shows the ready and the desired replicas. */
void model_cell_ready(const json_t *object, struct model_cell *cell);
void model_cell_containers(const json_t *object, struct model_cell *cell);
void model_cell_images(const json_t *object, struct model_cell *cell);
void model_cell_selector(const json_t *object, struct model_cell *cell);
/* Shows the volumeAttributesClassName of a PVC or a PersistentVolume. */
void model_cell_attributes_class(const json_t *object, struct model_cell *cell);
/* Fills the column of a field that is not set. */
void model_cell_unset(const json_t *object, struct model_cell *cell);
/* Appends pairs as "a=1,b=2". */
void model_cell_pairs(json_t *pairs, struct model_cell *cell);

/* clang-format off */
#define MODEL_COLUMN_AGE {"Age", "string", false, model_cell_age, NULL}
/* Workload columns for `get -o wide`. */
#define MODEL_COLUMNS_TEMPLATE                                                                      \
    {"Containers", "string", true, model_cell_containers, NULL},                                    \
    {"Images", "string", true, model_cell_images, NULL}
#define MODEL_COLUMN_SELECTOR {"Selector", "string", true, model_cell_selector, NULL}
/* clang-format on */

/* Set `group`, `version` and `api_version` of a kind. */
#define MODEL_GROUP_VERSION(group_, version_)                                                      \
    .group = (group_), .version = (version_), .api_version = group_ "/" version_
#define MODEL_CORE_V1 .group = "", .version = "v1", .api_version = "v1"

#define MODEL_LIST(array) .array = (array), .array##_count = ARRAY_LENGTH(array)

#endif
