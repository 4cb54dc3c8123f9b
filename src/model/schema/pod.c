/* Cross-field validation of pod templates. */
#include "base/pod_rules.h"
#include "model/decode/workload.h"
#include "src/model/schema/tables.h"
#include "src/model/validation/checker.h"

void model_check_pod_security_context(struct model_checker *checker, json_t *object,
                                      const struct model_path *path)
{
    model_check_drop_default(checker, object, "supplementalGroupsPolicy", "Merge");
}

void model_check_pod_template_spec(struct model_checker *checker, json_t *object,
                                   const struct model_path *path)
{
    model_check_seed_volumes(checker, object, path);
    model_check_app_armor_annotations(checker, object, path);
}
