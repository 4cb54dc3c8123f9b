#include "model/pod/admitted.h"

#include <inttypes.h>
#include <sodium.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_search.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/pod/scheduling.h"
#include "src/model/encoding/json/json.h"

/* The top-level field that marks mirrors and mutated workloads. */
#define MARK "shoal"

/* ---- The request */

/* Replaces the required node affinity, as the DaemonSet controller of Kubernetes does. */
static void require_node(json_t *spec, const char *name)
{
    model_json_put(model_json_ensure(model_json_ensure(spec, "affinity", json_object),
                                     "nodeAffinity", json_object),
                   "requiredDuringSchedulingIgnoredDuringExecution",
                   json_pack("{s:[{s:[{s:s, s:s, s:[s]}]}]}", "nodeSelectorTerms", "matchFields",
                             "key", "metadata.name", "operator", "In", "values", name));
}

json_t *model_admitted_request(struct bytes mirror, struct bytes workload, uint32_t ordinal,
                               const char *node_name)
{
    json_t *pod = model_body_parse(mirror);
    json_auto_t *root = model_body_parse(workload);
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(root, "apiVersion"), field_text(root, "kind"));
    json_t *metadata = json_object_get(pod, "metadata");
    const char *owner =
        field_text(json_array_get(json_object_get(metadata, "ownerReferences"), 0), "name");
    const bool is_indexed =
        kind->has_indexed_hostnames != NULL && kind->has_indexed_hostnames(root);
    model_json_put(metadata, "generateName",
                   is_indexed ? json_sprintf("%s-%" PRIu32 "-", owner, ordinal)
                              : json_sprintf("%s-", owner));
    if (kind->name_label == NULL)
        json_object_del(metadata, "name");
    json_object_del(pod, MARK);
    if (kind->runs_per_node)
        require_node(json_object_get(pod, "spec"), node_name);
    return pod;
}

static bool differs(const json_t *before, const json_t *after, const char *path)
{
    return field_at(before, path) != field_at(after, path) &&
           !json_equal(field_at(before, path), field_at(after, path));
}

/* Returns true if a volume no longer uses the pod's own PVC, which decides its placement. */
static bool redirects_claim(const json_t *before, const json_t *after)
{
    const json_t *volumes = field_at(before, "spec.volumes");
    const char *pod = field_text(before, "metadata.name");
    const char *per_index =
        model_json_text(field_at(before, "metadata.annotations"), "shoal.dev/volume-per-index");
    const char *wanted =
        model_json_text(field_at(after, "metadata.annotations"), "shoal.dev/volume-per-index");
    if (wanted != NULL && (per_index == NULL || !string_equal(per_index, wanted)))
        return true; /* The pod would be placed by a PVC that it does not mount. */
    JSON_ARRAY_FOREACH (volume, volumes) {
        const char *name = field_text(volume, "name");
        const char *claim = field_text(volume, "persistentVolumeClaim.claimName");
        const bool is_own = string_has_prefix(claim, name) && claim[strlen(name)] == '-' &&
                            string_equal(claim + strlen(name) + 1, pod);
        if ((is_own || (per_index != NULL && string_equal(per_index, name))) &&
            differs(volume, field_find(field_at(after, "spec.volumes"), "name", name),
                    "persistentVolumeClaim.claimName"))
            return true;
    }
    return false;
}

int model_admitted_check(const json_t *before, struct bytes after, struct error *error)
{
    json_auto_t *pod = model_body_parse(after);
    if (!redirects_claim(before, pod))
        return 0;
    return error_set(
        error, ERROR_INVALID,
        "a webhook changed the volume of a volumeClaimTemplate or of "
        "shoal.dev/volume-per-index, which Shoal does not support for the pods of a workload");
}

/* ---- Mutated workloads */

void model_admitted_workload(struct bytes workload, uint64_t template_hash, struct bytes pod,
                             struct buf *ret_body)
{
    static const char *const kept[] = {"annotations", "finalizers", "labels"};
    json_t *root = model_body_parse(workload), *metadata = model_json_require(json_object());
    json_t *own = json_object_get(root, "metadata");
    for (size_t i = 0; i < ARRAY_LENGTH(kept); i++)
        json_object_set_new(metadata, kept[i],
                            slice_parse(slice_member(slice_from_member(pod, "metadata"), kept[i])));
    json_object_set_new(json_object_get(root, "spec"), "template",
                        json_pack("{s:o, s:o*}", "metadata", metadata, "spec",
                                  slice_parse(slice_member(pod, "spec"))));
    /* These are large, and no pod depends on them. */
    json_object_del(own, "managedFields");
    json_object_del(json_object_get(own, "annotations"),
                    "kubectl.kubernetes.io/last-applied-configuration");
    model_json_put(root, MARK,
                   json_pack("{s:o}", "template", json_sprintf("%016" PRIx64, template_hash)));
    model_json_dump_into(root, ret_body);
}

bool model_admitted_is_mutated(const json_t *workload)
{
    return model_json_text(json_object_get(workload, MARK), "template") != NULL;
}

struct bytes model_admitted_template(struct bytes workload)
{
    return slice_member(slice_from_member(workload, "spec"), "template");
}

bool model_admitted_is_gated(struct bytes workload)
{
    /* A quick search for "schedulingGates" or "schedulerName" avoids parsing most workloads. */
    return model_json_contains(workload, "\"sched", 3) &&
           model_pod_hold_of(model_admitted_template(workload)) != MODEL_HOLD_NONE;
}

struct bytes model_admitted_binding(struct bytes workload)
{
    const struct bytes spec = slice_member(model_admitted_template(workload), "spec");
    const struct bytes name = slice_member(spec, "nodeName");
    /* `name` is a JSON string; the result omits its quotes. */
    return name.size_bytes > 2 && slice_member(spec, "schedulerName").size_bytes > 0
               ? (struct bytes){name.data + 1, name.size_bytes - 2}
               : (struct bytes){.data = NULL};
}

uint64_t model_admitted_placement(struct bytes workload)
{
    static const char *const fields[] = {"affinity", "nodeName", "nodeSelector", "tolerations",
                                         "topologySpreadConstraints"};
    const struct bytes spec = slice_member(model_admitted_template(workload), "spec");
    uint64_t hash = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(fields); i++) {
        const struct bytes value = slice_member(spec, fields[i]);
        if (value.size_bytes > 0)
            hash = hash64(value.data, value.size_bytes, hash + i);
    }
    return hash;
}

void model_admitted_digest(struct bytes workload, char ret_text[static MODEL_DIGEST_TEXT_BYTES])
{
    const struct bytes template = model_admitted_template(workload);
    const struct bytes metadata = slice_member(template, "metadata");
    const struct bytes parts[] = {slice_member(metadata, "labels"),
                                  slice_member(metadata, "annotations"),
                                  slice_member(template, "spec")};
    uint8_t digest[crypto_hash_sha256_BYTES];
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++) {
        buf_append(&text, parts[i].data, parts[i].size_bytes);
        buf_append_byte(&text, ',');
    }
    crypto_hash_sha256(digest, text.data, text.size_bytes);
    (void)sodium_bin2hex(ret_text, MODEL_DIGEST_TEXT_BYTES, digest, sizeof(digest));
}
