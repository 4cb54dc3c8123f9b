/* Field managers (field_managers.c). */
#ifndef SHOAL_API_WRITE_FIELD_MANAGERS_H
#define SHOAL_API_WRITE_FIELD_MANAGERS_H

#include "model/patch/managed_fields.h"
#include "src/api/custom/conversion.h"
#include "src/api/write/stages.h"

/* The field manager of a request. `writer` points into the other members. */
struct author {
    char manager[MODEL_MANAGER_CHARS_MAX + 1];
    char time[32];
    struct converter converter;
    struct model_writer writer;
};
/* Takes the manager from the fieldManager parameter or the start of User-Agent, as Kubernetes
 * does. */
void author_init(struct api_request *request, const struct resource_path *path,
                 struct author *author);

/* Validates the parameters fieldManager and force. Sends an error response and returns false if
 * they are invalid. */
bool managers_check_options(struct api_request *request, bool is_apply);

/* Computes managedFields for an apply if `write` has a config, otherwise for an update.
 * `*ret_managed` is a new reference or NULL. Responds with 409 and returns false if another manager
 * conflicts. Like the next function, it may also return as `conversion_require` does. */
bool managers_compute(struct api_request *request, const struct resource_path *path,
                      const struct model_managed_write *write, json_t **ret_managed);
/* Updates managedFields in `object`, which is the write's document after validation. Responds with
 * 409 and returns false if the write is an apply, and another manager conflicts. */
bool managed_record(struct write *write, struct model_object *object);
/* Records the client as the manager of `spec` in the response to a request that stores nothing,
 * such as a review, and of the target of a Binding. Returns `response`. */
json_t *managed_response(struct api_request *request, json_t *spec, json_t *response);
/* Adds managedFields to the Scale of `workload` before and after a write. Both have metadata. */
void managed_scale(struct api_request *request, const json_t *workload, bool is_apply, json_t *old,
                   json_t *scale);

#endif
