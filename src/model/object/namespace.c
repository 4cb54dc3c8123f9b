#include "model/object/namespace.h"

#include <string.h>

#include "base/bytes.h"
#include "base/json/list.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/kind.h"
#include "src/model/encoding/json/json.h"

const char *const namespaces_builtin[NAMESPACES_BUILTIN_COUNT] = {
    MODEL_NAMESPACE_DEFAULT, "kube-node-lease", "kube-public", "kube-system"};

bool namespace_is_builtin(const char *name)
{
    for (size_t i = 0; i < NAMESPACES_BUILTIN_COUNT; i++)
        if (string_equal(name, namespaces_builtin[i]))
            return true;
    return false;
}

json_t *model_namespace_finalizers(const json_t *object)
{
    json_t *finalizers = field_at(object, "spec.finalizers");
    return model_json_require(json_is_array(finalizers)
                                  ? json_copy(finalizers)
                                  : json_pack("[s]", MODEL_FINALIZER_CONTENTS));
}

void model_namespace_set_finalizers(json_t *object, json_t *finalizers)
{
    if (finalizers == NULL) {
        json_object_del(json_object_get(object, "spec"), "finalizers");
        return;
    }
    if (!json_is_object(json_object_get(object, "spec")))
        json_object_set_new(object, "spec", json_object());
    json_object_set_new(json_object_get(object, "spec"), "finalizers", finalizers);
}

size_t model_namespace_find_contents(const json_t *finalizers)
{
    return json_list_index(finalizers, MODEL_FINALIZER_CONTENTS);
}

bool model_namespace_pin_finalizers(struct buf *body)
{
    json_t *object = model_body_parse(bytes_of_buf(body));
    json_t *finalizers = model_namespace_finalizers(object);
    bool has_any = json_array_size(finalizers) > 0;
    model_namespace_set_finalizers(object, finalizers);
    buf_clear(body);
    model_json_dump_into(object, body);
    return has_any;
}

bool model_namespace_release(struct bytes body, struct buf *ret_body)
{
    json_t *object = model_body_parse(body), *finalizers = model_namespace_finalizers(object);
    bool released = false;
    while (json_array_remove(finalizers, model_namespace_find_contents(finalizers)) == 0)
        released = true;
    model_namespace_set_finalizers(object, finalizers);
    if (released)
        model_json_dump_into(object, ret_body);
    else
        json_decref(object);
    return released;
}
