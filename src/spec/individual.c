/* Applies the per-pod fields to a pod template (`model_kind_info.individualize`). */
#include "base/memory.h"
#include "decode.h"
#include "json.h"
#include "spec/pod.h"

static json_t *ensure(json_t *object, const char *key)
{
    json_t *member = json_object_get(object, key);
    if (member == NULL) {
        member = spec_json_made(json_object());
        spec_json_put(object, key, member);
    }
    return member;
}

bool spec_pod_individualize(struct bytes canonical, const struct spec_pod_place *place,
                            struct buf *ret_canonical)
{
    struct error error = ERROR_INIT;
    struct spec_decoder decoder;
    json_t *root, *template;
    enum spec_kind kind;
    if (spec_decode_begin(canonical, &decoder, &root, &kind, &template, &error) != 0)
        return false;
    const struct spec_kind_info *info = spec_kind_info(kind);
    if (info->individualize != NULL) {
        json_t *metadata = ensure(template, "metadata");
        (void)ensure(metadata, "labels");
        (void)ensure(metadata, "annotations");
        info->individualize(root, place, metadata, json_object_get(template, "spec"));
        size_t size_bytes = 0;
        char *text = spec_json_dump(root, &size_bytes);
        buf_append(ret_canonical, text, size_bytes);
        mem_free(text);
    }
    json_decref(root);
    return info->individualize != NULL;
}
