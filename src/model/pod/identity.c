/* Applies the per-pod fields to a pod template (`model_kind_info.individualize`). */
#include "base/memory.h"
#include "decode/decoder.h"
#include "encoding/json/json.h"
#include "model/decode/pod.h"

static json_t *ensure(json_t *object, const char *key)
{
    json_t *member = json_object_get(object, key);
    if (member == NULL) {
        member = model_json_require(json_object());
        model_json_put(object, key, member);
    }
    return member;
}

bool model_pod_individualize(struct bytes canonical, const struct model_pod_identity *place,
                             struct buf *ret_canonical)
{
    struct error error = ERROR_INIT;
    struct model_decoder decoder;
    json_t *root, *template;
    enum model_kind kind;
    if (model_decode_begin(canonical, &decoder, &root, &kind, &template, &error) != 0)
        return false;
    const struct model_kind_info *info = model_kind_info(kind);
    if (info->individualize != NULL) {
        json_t *metadata = ensure(template, "metadata");
        (void)ensure(metadata, "labels");
        (void)ensure(metadata, "annotations");
        info->individualize(root, place, metadata, json_object_get(template, "spec"));
        size_t size_bytes = 0;
        char *text = model_json_dump(root, &size_bytes);
        buf_append(ret_canonical, text, size_bytes);
        mem_free(text);
    }
    json_decref(root);
    return info->individualize != NULL;
}
