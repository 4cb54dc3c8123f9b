/* Derives what the controllers need from a workload, and hashes its template. */
#include "model/decode/workload.h"

#include <stdio.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_skip.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/pod/compose_settings.h"
#include "model/pod/qos.h"
#include "src/model/admission/pod_security.h"
#include "src/model/admission/resource_amounts.h"
#include "src/model/decode/template.h"

#define TEMPLATE_HASH_SEED 0

uint64_t model_int_or_percent_resolve(struct model_int_or_percent share, uint32_t total, bool up)
{
    if (!share.percent)
        return share.amount;
    uint64_t hundredths = (uint64_t)share.amount * total;
    return (hundredths + (up ? 99 : 0)) / 100;
}

void model_strategy_resolve(const struct model_strategy *strategy, uint32_t replicas,
                            uint32_t *ret_surge, uint32_t *ret_unavailable)
{
    if (strategy->recreate) {
        *ret_surge = 0;
        *ret_unavailable = replicas;
        return;
    }
    uint64_t surge = model_int_or_percent_resolve(strategy->surge, replicas, true);
    uint64_t unavailable = model_int_or_percent_resolve(strategy->unavailable, replicas, false);
    if (surge == 0 && unavailable == 0)
        unavailable = 1;
    *ret_surge = (uint32_t)(surge > MODEL_REPLICAS_MAX ? MODEL_REPLICAS_MAX : surge);
    *ret_unavailable = (uint32_t)(unavailable > replicas ? replicas : unavailable);
}

bool model_claim_of_slot(const struct model_workload *workload, const struct model_claim_use *use,
                         uint32_t ordinal, struct model_key *ret_key)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    int length = use->per_slot
                     ? snprintf(name, sizeof(name), "%s-%s-%u", use->name, workload->name, ordinal)
                     : snprintf(name, sizeof(name), "%s", use->name);
    return length > 0 && (size_t)length < sizeof(name) &&
           model_key_set(ret_key, MODEL_KIND_PERSISTENTVOLUMECLAIM, workload->namespace_name, name);
}

/* Copies the text, but empties the lists that can be long and mean nothing to a controller. */
static void abridge(struct bytes text, struct buf *ret_text)
{
    static const char *const lists[] = {"\"args\"", "\"command\"", "\"env\"", "\"managedFields\""};
    size_t copied = 0;
    for (size_t at = 0; at < text.size_bytes;) {
        const size_t begin = at;
        at = text.data[at] == '"' ? json_skip_string(text, at) : at + 1;
        if (at + 2 >= text.size_bytes || text.data[at] != ':' || text.data[at + 1] != '[')
            continue;
        const struct bytes key = {text.data + begin, at - begin};
        for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
            if (bytes_equal_string(key, lists[i])) {
                buf_append(ret_text, text.data + copied, at - copied);
                buf_append_text(ret_text, ":[]");
                copied = at = json_skip_value(text, at + 1);
            }
    }
    if (copied < text.size_bytes)
        buf_append(ret_text, text.data + copied, text.size_bytes - copied);
}

/* The result extends to the end of `text`. */
static struct bytes from_template(const struct model_kind_info *info, struct bytes text)
{
    for (const char *const *key = info->pod_keys; *key != NULL; key++)
        text = slice_from_member(text, *key);
    return text;
}

/* Hashes the canonical form of {"annotations", "labels", "spec"}. A Pod's own labels and
 * annotations are left out, because they may change without a restart. */
static uint64_t template_hash(const struct model_kind_info *info, struct bytes canonical)
{
    static const char *const keys[] = {"annotations", "labels"};
    const struct bytes template = from_template(info, canonical);
    buf_auto_t text = BUF_INIT;
    buf_append_byte(&text, '{');
    for (size_t i = 0; i < 2 && !info->standalone; i++) {
        const struct bytes map = slice_member(slice_from_member(template, "metadata"), keys[i]);
        if (map.size_bytes > 0)
            buf_printf(&text, "\"%s\":%.*s,", keys[i], BYTES_ARGS(map));
    }
    buf_append_text(&text, "\"spec\":");
    buf_append_bytes(&text, slice_member(template, "spec"));
    buf_append_byte(&text, '}');
    return hash64(text.data, text.size_bytes, TEMPLATE_HASH_SEED);
}

/* These rules are shared with admission, which applies them to trees. */
static void apply_admission_rules(struct derivation *decoder, struct bytes template,
                                  struct model_workload *workload)
{
    json_auto_t *pod = model_body_parse(slice_first(template));
    const json_t *spec = json_object_get(pod, "spec");
    const struct container_size size = model_pod_level_size(spec);
    if (spec == NULL)
        derive_fail(decoder, "the pod template");
    workload->privileges = model_pod_privileges(pod);
    workload->best_effort = string_equal(model_qos_class(spec), "BestEffort");
    workload->requests.cpu_milli = size.cpu_request_milli;
    workload->requests.memory_bytes = size.memory_request_bytes;
}

static struct model_workload derive_head(struct derivation *decoder,
                                         const struct model_kind_info *info,
                                         const struct kube_object_meta *meta)
{
    return (struct model_workload){
        .kind = info->kind,
        .namespace_name = derive_text(decoder, meta->namespace_name),
        .name = derive_text(decoder, meta->name),
        .labels = derive_labels(decoder, meta->labels),
        .replicas = 1,
        .selector = &kube_label_selector_unset,
        .terminating = meta->deletion_timestamp_wall_ms != 0 &&
                       (info->standalone ||
                        model_strings_contain(&meta->finalizers, MODEL_FINALIZER_FOREGROUND)),
        .packs =
            string_equal(model_pairs_text(&meta->annotations, MODEL_ANNOTATION_PLACEMENT), "pack"),
        .no_rebalance =
            string_equal(model_pairs_text(&meta->annotations, MODEL_ANNOTATION_REBALANCE), "never"),
        .makes_room =
            string_equal(model_pairs_text(&meta->annotations, MODEL_ANNOTATION_MAKE_ROOM), "true"),
    };
}

int model_workload_decode(struct bytes canonical, struct model_workload *ret_workload,
                          struct error *error)
{
    struct derivation decoder = {.invalid_field = NULL};
    buf_auto_t text = BUF_INIT;
    abridge(canonical, &text);
    KUBE_LOCAL(workload_head, head, bytes_of_buf(&text));
    const struct model_kind_info *info = model_kind_find_api(head->api_version, head->kind);
    if (info == NULL || info->pod_keys == NULL || from_template(info, head->json).size_bytes == 0)
        return error_set(error, ERROR_CORRUPT, "the stored object has no pod template");
    struct model_workload workload = derive_head(&decoder, info, head->metadata);
    derive_fail(&decoder, head->invalid_field);
    workload.template_hash = template_hash(info, canonical);
    workload.is_mutated = head->shoal->has_template;
    if (workload.is_mutated)
        (void)model_node_id_parse(head->shoal->template, strlen(head->shoal->template),
                                  &workload.template_hash);
    apply_admission_rules(&decoder, from_template(info, head->json), &workload);
    if (info->decode != NULL) {
        info->decode(&decoder, head->spec, &workload);
    } else {
        KUBE_LOCAL(pod_template_spec, pod, from_template(info, head->json));
        derive_template(&decoder, pod, pod->invalid_field, NO_SLOT_CLAIMS, &workload);
    }
    workload.arena = decoder.arena;
    if (derive_end(&decoder, &(void *){NULL}, error) < 0)
        return -1;
    *ret_workload = workload;
    return 0;
}

static void free_shared_workload(void *workload)
{
    model_workload_fini(workload);
    mem_free(workload);
}

const struct model_workload *model_workload_shared(struct bytes canonical, struct memo *memo)
{
    static const char key;
    if (canonical.size_bytes == 0)
        return NULL;
    ASSERT(memo->source == NULL || memo->source == canonical.data);
    const struct model_workload *known = memo_get(memo, &key);
    if (known == NULL) {
        struct model_workload *workload = MEM_NEW(struct model_workload);
        (void)model_workload_decode(canonical, workload,
                                    &ERROR_INIT); /* A failure leaves it zeroed. */
        memo_put(memo, &key, workload, sizeof(*workload) + workload->arena.size_bytes,
                 free_shared_workload);
        known = workload;
    }
    return known->name != NULL ? known : NULL;
}

bool model_number_parse(const char *text, size_t size_bytes, int64_t *ret_number)
{
    bool negative = size_bytes > 0 && text[0] == '-';
    int64_t number = 0;
    if (size_bytes - negative == 0 || size_bytes - negative > 18)
        return false;
    for (size_t i = negative; i < size_bytes; i++) {
        if (text[i] < '0' || text[i] > '9')
            return false;
        number = number * 10 + (text[i] - '0');
    }
    *ret_number = negative ? -number : number;
    return true;
}

void model_workload_fini(struct model_workload *workload)
{
    model_arena_free(workload->arena.chunks);
    *workload = (struct model_workload){.name = NULL};
}

bool model_has_claim_templates(const struct model_workload *spec)
{
    for (size_t i = 0; i < spec->claims_count; i++)
        if (spec->claims[i].per_slot)
            return true;
    return false;
}
