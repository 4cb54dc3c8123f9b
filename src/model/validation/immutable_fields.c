/* Validates an update against the kind's rules for immutable fields. */
#include "base/assert.h"
#include "model/encoding/json_slice.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"

int model_check_update(struct bytes canonical_old, struct bytes canonical_new,
                       struct model_issues *issues)
{

    json_auto_t *before = slice_parse_hollow(canonical_old, true);
    json_auto_t *after = slice_parse_hollow(canonical_new, true);
    return model_check_update_trees(before, after, issues);
}

int model_check_update_trees(json_t *before, json_t *after, struct model_issues *issues)
{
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
    return checker.errors_count == 0 ? 0 : -1;
}
