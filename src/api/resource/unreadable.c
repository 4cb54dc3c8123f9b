#include "src/api/resource/unreadable.h"

#include "api/vault.h"
#include "model/encoding/json_field.h"
#include "src/api/changes/notes.h"

bool unreadable_matters(const struct view *view)
{
    return view->kind->sealed && (view->table ? view->objects : !view->partial);
}

json_t *unreadable_status(struct api *api, const struct view *view, json_t *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    if (object == NULL || !unreadable_matters(view) ||
        vault_open(&api->host, note_key_of(view->kind, object, key), object, &error) == 0)
        return NULL;
    const bool lacks_key = error.code == ERROR_UNAVAILABLE;
    json_t *message = json_sprintf("cannot read the Secret %s in namespace %s: %s; if no other "
                                   "node can read it, restore it, or delete it and create it again",
                                   field_text(object, "metadata.name"),
                                   field_text(object, "metadata.namespace"), error.message);
    return json_pack("{s:s, s:s, s:{}, s:s, s:o*, s:s, s:i}", "kind", "Status", "apiVersion", "v1",
                     "metadata", "status", "Failure", "message", message, "reason",
                     lacks_key ? "ServiceUnavailable" : "InternalError", "code",
                     lacks_key ? 503 : 500);
}

bool unreadable_reject(struct api_request *request, const struct view *view, json_t *object)
{
    json_auto_t *status = unreadable_status(request->api, view, object);
    if (status == NULL)
        return false;
    if (request->response.is_chunked)
        respond_raw_end(request);
    else
        respond_failure(request, (int)field_number(status, "code", 0), field_text(status, "reason"),
                        NULL, "%s", field_text(status, "message"));
    return true;
}
