/* The finalize subresource of a Namespace. */

#include "base/array.h"
#include "model/encoding/json_field.h"
#include "model/object/namespace.h"
#include "src/api/admission/admit.h"
#include "src/api/request/request.h"
#include "src/api/subresources/subresources.h"
#include "src/api/write/write.h"

static bool read_finalization(struct write *write)
{
    return write_keep(&write->body, body_document(write->request)) &&
           status_is_unchanged(write->request, &write->path, write->body) &&
           write_keep(&write->current, write_current(write));
}

/* Unlike Kubernetes, this ignores the rest of the body, whose labels set the Pod Security level. */
static bool finalize_namespace(struct write *write)
{
    static const char *const copied[] = {"name", "uid", "resourceVersion"};
    if (!admit_subresource(write, &write->body, write->current))
        return false;
    write->document = json_incref(write->current);
    json_t *metadata = json_object_get(write->document, "metadata");
    json_t *finalizers = field_at(write->body, "spec.finalizers");
    for (size_t i = 0; i < ARRAY_LENGTH(copied); i++) {
        json_object_del(metadata, copied[i]);
        json_object_set(metadata, copied[i],
                        json_object_get(json_object_get(write->body, "metadata"), copied[i]));
    }
    model_namespace_set_finalizers(write->document, finalizers == NULL || json_is_null(finalizers)
                                                        ? json_array()
                                                        : json_incref(finalizers));
    return write_document(write);
}

void namespace_finalize_handle(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, write_read_options},
        {WRITE_READING, read_finalization},
        {WRITE_REVIEWING, finalize_namespace},
        WRITE_STAGES_END,
    };
    write_start(request, stages);
}
