/* Keeps an index of the webhooks and policy bindings that apply to the objects that controllers
 * create, and matches objects against their selectors. When in doubt, it reports a match. A false
 * match only costs a request to the driver, while a missed one would bypass admission. */
#include "src/core/controllers/admission/webhook_matching.h"

#include <stdio.h>

#include "base/text.h"
#include "model/admission/request.h"
#include "model/encoding/json_slice.h"
#include "model/object/namespace.h"
#include "src/core/controllers/control_internal.h"

#define TYPE(plural) plural "." MODEL_ADMISSION_GROUP "//"
#define POLICIES     TYPE("validatingadmissionpolicies")
#define BINDINGS     TYPE("validatingadmissionpolicybindings")
#define MUTATING     TYPE("mutatingwebhookconfigurations")
#define VALIDATING   TYPE("validatingwebhookconfigurations")

/* The kinds whose creation by a controller is subject to admission. */
static const struct model_kind_info *const kinds[HOOK_KINDS_COUNT] = {
    &model_kind_pod, &model_kind_job, &model_kind_persistentvolumeclaim};

/* ---- Loading */

/* The selectors of one webhook or policy binding, all of which must match. A webhook has only the
 * first of each pair. For a binding, the first are those of its policy, and the second its own. A
 * hook without any selectors matches everything. */
struct hook {
    const struct kube_label_selector *namespaces[2], *objects[2];
    const struct hook *next;
};

static void add(struct hooks *hooks, size_t kind_index, struct hook hook)
{
    struct hook *copy = MODEL_ARENA_ARRAY(&hooks->arena, struct hook, 1);
    for (size_t i = 0; i < 2 && hook.objects[i] != NULL; i++) {
        copy->namespaces[i] = KUBE_COPY(&hooks->arena, hook.namespaces[i]);
        copy->objects[i] = KUBE_COPY(&hooks->arena, hook.objects[i]);
    }
    copy->next = hooks->by_kind[kind_index];
    hooks->by_kind[kind_index] = copy;
}

/* Returns true if the rule may apply to the creation of an object of this kind, whatever its
 * name. */
static bool rule_covers(struct bytes rule, const struct model_kind_info *kind)
{
    const struct model_admission_request request = {.operation = "CREATE",
                                                    .api_version = kind->api_version,
                                                    .resource = kind->plural,
                                                    .subresource = "",
                                                    .kind_api_version = kind->api_version,
                                                    .kind = kind->name,
                                                    .namespace_name = "*",
                                                    .name = "",
                                                    .is_name_unknown = true};
    json_auto_t *rules = json_pack("[o]", slice_parse(rule));
    return model_admission_match_rules(rules, "Exact", &request) != NULL;
}

static bool resources_cover(const struct kube_match_resources *resources,
                            const struct model_kind_info *kind)
{
    KUBE_FOREACH (rule, resources->resource_rules)
        if (rule_covers(rule->json, kind))
            return true;
    return false;
}

/* Loads a configuration of either kind. A mutating webhook has all fields of a validating one, so
 * both are decoded as mutating. */
static void load_webhooks(struct hooks *hooks, const struct store_object *object)
{
    KUBE_FOREACH (webhook, KUBE_OF(mutating_webhook_configuration, object)->webhooks)
        for (size_t k = 0; k < HOOK_KINDS_COUNT; k++) {
            bool covers = false;
            KUBE_FOREACH (rule, webhook->rules)
                covers = covers || rule_covers(rule->json, kinds[k]);
            if (covers)
                add(hooks, k,
                    (struct hook){{webhook->namespace_selector}, {webhook->object_selector}, NULL});
        }
}

/* A binding that only warns is skipped, because a controller has nobody to warn. */
static void load_binding(struct hooks *hooks, const struct store *store,
                         const struct kube_validating_admission_policy_binding_spec *binding)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    bool acts = false;
    KUBE_FOREACH (action, binding->validation_actions)
        acts = acts || action != KUBE_VALIDATION_ACTION_WARN;
    TEXT_FORMAT(key, POLICIES "%.253s", binding->policy_name);
    const struct store_object *policy = acts ? store_object(store, key) : NULL;
    const struct kube_match_resources *wide =
        KUBE_OF(validating_admission_policy, policy)->spec->match_constraints;
    const struct kube_match_resources *narrow = binding->match_resources;
    for (size_t k = 0; k < HOOK_KINDS_COUNT; k++)
        if (resources_cover(wide, kinds[k]) &&
            (narrow->resource_rules.count == 0 || resources_cover(narrow, kinds[k])))
            add(hooks, k,
                (struct hook){{wide->namespace_selector, narrow->namespace_selector},
                              {wide->object_selector, narrow->object_selector},
                              NULL});
}

static void load(struct hooks *hooks, const struct store *store)
{
    const uint64_t hidden_count = store_hidden_count(store);
    hooks->is_loaded = true;
    STORE_OBJECTS_FOREACH (object, store, MUTATING)
        load_webhooks(hooks, object);
    STORE_OBJECTS_FOREACH (object, store, VALIDATING)
        load_webhooks(hooks, object);
    STORE_OBJECTS_FOREACH (object, store, BINDINGS)
        load_binding(hooks, store, KUBE_OF(validating_admission_policy_binding, object)->spec);
    /* The store hides quarantined objects. If it has hidden a configuration from the loops above,
     * that one could match anything, so add a hook that does. */
    for (size_t k = 0; k < HOOK_KINDS_COUNT && store_hidden_count(store) != hidden_count; k++)
        add(hooks, k, (struct hook){.next = NULL});
}

void hooks_fini(struct hooks *hooks)
{
    model_arena_free(hooks->arena.chunks);
    *hooks = (struct hooks){.epoch = hooks->epoch};
}

void hooks_key_changed(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    struct hooks *hooks = &control->hooks;
    const struct model_kind_info *kind = hooks->arena.chunks != NULL ? model_key_kind(key) : NULL;
    const bool configures = string_has_prefix(key, MUTATING) ||
                            string_has_prefix(key, VALIDATING) ||
                            string_has_prefix(key, POLICIES) || string_has_prefix(key, BINDINGS);
    if (!configures && (kind == NULL || !kind->defines_namespace))
        return;
    if (configures)
        hooks_fini(hooks);
    hooks->epoch++;
    control_members_changed(control, now_boot_ms); /* Reconciles the workloads that lack pods. */
}

/* ---- Matching */

static const struct hook *hooks_of(struct hooks *hooks, const struct store *store,
                                   const struct model_kind_info *kind)
{
    if (!hooks->is_loaded)
        load(hooks, store);
    for (size_t k = 0; k < HOOK_KINDS_COUNT; k++)
        if (kinds[k] == kind)
            return hooks->by_kind[k];
    return NULL;
}

bool hooks_exist(struct hooks *hooks, const struct store *store, const struct model_kind_info *kind)
{
    return hooks_of(hooks, store, kind) != NULL;
}

/* Returns true if a label of the object has another value, or none, in its sibling, which has the
 * labels `others`. */
static bool varies(const char *label, const struct model_pairs *labels,
                   const struct model_pairs *others)
{
    const char *value = model_pairs_get(labels, label), *other = model_pairs_get(others, label);
    return value != NULL && others->count > 0 && (other == NULL || !string_equal(value, other));
}

/* Returns true if the selector matches the labels, or depends on one that varies between
 * siblings. */
static bool object_matches(const struct kube_label_selector *selector,
                           const struct model_pairs *labels, const struct model_pairs *others)
{
    KUBE_FOREACH (label, selector->match_labels)
        if (varies(label.key, labels, others))
            return true;
    KUBE_FOREACH (expression, selector->match_expressions)
        if (varies(expression->key, labels, others))
            return true;
    return model_selector_matches(selector, labels);
}

/* Returns new metadata with the Namespace's labels as clients see them. Returns NULL if they are
 * unknown, because the Namespace is quarantined, or because gossip has delivered its objects before
 * it. Every namespaceSelector then counts as a match. */
static json_t *namespace_metadata(const struct store *store, const char *name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (!model_key_set(&key, MODEL_KIND_NAMESPACE, "", name))
        return NULL;
    const struct store_object *stored = store_object(store, model_key_format(&key, text));
    if (stored == NULL && (!namespace_is_builtin(name) || store_raw_object(store, text) != NULL))
        return NULL;
    json_t *labels = model_pairs_json(&KUBE_METADATA(stored)->labels);
    json_object_set_new(labels, "kubernetes.io/metadata.name", json_string(name));
    return json_pack("{s:o}", "labels", labels);
}

bool hooks_match(struct hooks *hooks, const struct store *store, const struct model_kind_info *kind,
                 const struct kube_object_meta *object, const struct kube_object_meta *sibling)
{
    const struct hook *hook = hooks_of(hooks, store, kind);
    json_auto_t *metadata = hook != NULL ? namespace_metadata(store, object->namespace_name) : NULL;
    KUBE_LOCAL_TREE(object_meta, parent, metadata);
    bool matches = false;
    for (; hook != NULL && !matches; hook = hook->next) {
        matches = true;
        for (size_t i = 0; i < 2 && hook->objects[i] != NULL && matches; i++)
            matches =
                (!parent->is_set || model_selector_matches(hook->namespaces[i], &parent->labels)) &&
                object_matches(hook->objects[i], &object->labels, &sibling->labels);
    }
    return matches;
}
