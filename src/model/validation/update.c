/* Validates an update against the kind's rules for immutable fields. */
#include "base/assert.h"
#include "checker.h"
#include "encoding/json/json.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"

/* No check reads the managers, which can be several times as large as the rest of the object. */
static json_t *parse_without_managers(struct bytes body)
{
    const struct bytes managers =
        slice_member(slice_from_member(body, "metadata"), "managedFields");
    struct buf text = BUF_INIT;
    if (managers.size_bytes == 0)
        return model_body_parse(body);
    const size_t head_bytes = (size_t)(managers.data - body.data);
    buf_append(&text, body.data, head_bytes);
    buf_append_text(&text, "[]");
    buf_append(&text, managers.data + managers.size_bytes,
               body.size_bytes - head_bytes - managers.size_bytes);
    json_t *json = model_body_parse(bytes_of_buf(&text));
    buf_fini(&text);
    return json;
}

int model_check_update(struct bytes canonical_old, struct bytes canonical_new,
                       struct model_issues *issues)
{
    model_json_prepare();
    json_t *before = parse_without_managers(canonical_old);
    json_t *after = parse_without_managers(canonical_new);
    ASSERT(after != NULL);
    struct model_checker checker;
    model_checker_init(&checker, NULL, NULL, 0, issues);
    const char *api_version = model_json_text(after, "apiVersion");
    const char *kind = model_json_text(after, "kind");
    const struct model_kind_info *info =
        api_version != NULL && kind != NULL ? model_kind_find_api(api_version, kind) : NULL;
    if (before == NULL || info == NULL)
        model_check_report(&checker, MODEL_PATH_ROOT, MODEL_REASON_INVALID,
                           "cannot parse the stored object");
    else if (info->check_update != NULL)
        info->check_update(&checker, before, after);
    json_decref(before);
    json_decref(after);
    return checker.errors_count == 0 ? 0 : -1;
}
