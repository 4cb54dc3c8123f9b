/* Validates an update against the kind's rules for immutable fields. */
#include "base/assert.h"
#include "check.h"
#include "json.h"
#include "spec/stored.h"

int spec_check_update(struct bytes canonical_old, struct bytes canonical_new,
                      struct spec_issues *issues)
{
    spec_json_prepare();
    json_t *before = spec_stored_parse(canonical_old.data, canonical_old.size_bytes);
    json_t *after = spec_stored_parse(canonical_new.data, canonical_new.size_bytes);
    ASSERT(after != NULL);
    struct spec_checker checker;
    spec_checker_init(&checker, NULL, NULL, 0, issues);
    const char *api_version = spec_json_text(after, "apiVersion");
    const char *kind = spec_json_text(after, "kind");
    const struct spec_kind_info *info =
        api_version != NULL && kind != NULL ? spec_kind_find_api(api_version, kind) : NULL;
    if (before == NULL || info == NULL)
        spec_check_report(&checker, SPEC_PATH_ROOT, SPEC_REASON_INVALID,
                          "cannot parse the stored object");
    else if (info->check_update != NULL)
        info->check_update(&checker, before, after);
    json_decref(before);
    json_decref(after);
    return checker.errors_count == 0 ? 0 : -1;
}
