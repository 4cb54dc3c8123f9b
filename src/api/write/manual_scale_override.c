#include "src/api/write/manual_scale_override.h"

#include <string.h>

#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/scale_decision.h"
#include "src/api/kinds/kinds.h"

/* Returns true if the client asks for another count than the one that it can read. */
static bool chooses_count(const struct write *write, const struct kube_scale_decision *decision,
                          struct bytes before, struct bytes after)
{
    const uint32_t shown = model_effective_replicas(decision, before);
    const json_t *applied =
        string_equal(write->request->url.subresource, "plan") ? write->document : write->config;
    /* An apply is merged with the stored count, which its client has not asked for. */
    if (applied != NULL && field_at(applied, "spec.replicas") == NULL &&
        shown != model_stored_replicas(before))
        return false;
    /* Validation has restored the count of an idle workload that the client wrote back. */
    if (field_number(write->document, "spec.replicas", 1) == 0 && model_stored_replicas(after) > 0)
        return false;
    return model_stored_replicas(after) != shown;
}

bool scale_basis_record(struct write *write)
{
    struct model_object *object = &write->object;
    const struct bytes after = model_object_body(object);
    if (!write->path.kind->scalable || write->path.kind->is_custom)
        return true;
    const struct store_object *stored = core_get(write->api->host.core, write->key);
    const struct bytes before = stored != NULL ? stored->body : (struct bytes){.data = NULL};
    uint64_t basis = (uint64_t)model_scale_basis(before);
    const struct store_object *decision = autoscaled_decision(write->api, write->key);
    const struct kube_scale_decision *decided = KUBE_OF(scale_decision, decision);
    if (decision == NULL && basis == model_stored_replicas(before))
        return true;
    if (stored == NULL || chooses_count(write, decided, before, after)) {
        /* The time distinguishes choices on the two sides of a partition. */
        const uint64_t latest = max_u64(basis, (uint64_t)model_decision_basis(decided, 0));
        basis = max_u64(latest + 1, MODEL_BASIS_ORDERED_MIN + write->request->arrived_wall_ms);
    }
    if (basis == model_stored_replicas(after))
        return true;
    json_auto_t *json = model_body_parse(after);
    json_object_set_new(json, "shoal", json_pack("{s:I}", "basis", (json_int_t)basis));
    model_object_set(object, json);
    return true;
}
