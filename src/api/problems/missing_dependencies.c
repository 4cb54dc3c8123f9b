/* Finds running pods whose PVCs, Secrets or ConfigMaps are gone or replaced. Such a pod looks
 * healthy until it is next started, which may be weeks later (docs/adr/0169).
 *
 * Each version of a workload is examined once in a scan. Its "needs" are a JSON object:
 *   secret, configmap  {missing: {name, key}, newest: {name, created}}, each optional. `newest` is
 *                      the most recently created object that provides variables
 *   claims             a set of the names of PVCs
 *   templates          a set of the names of a StatefulSet's volumeClaimTemplates, or of a Job's
 *                      volume per index */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/kube/shoal.h"
#include "model/object/volume.h"
#include "shoal/quarantine.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"

/* The total size of the objects whose keys are read for one version. No pod can use more. */
#define KEYS_READ_BYTES_MAX ((size_t)8 << 20)
/* Allows for differences between the clocks of a pod's node and of an object's writer. */
#define REPLACED_SLACK_MS 2000

static const struct problem_type volume_gone = {"VolumeGone", PROBLEM_SEVERITY_ERROR, HOLD_SHORT_S,
                                                HINT_VOLUME_GONE};
static const struct problem_type volume_deleting = {"VolumeDeleting", PROBLEM_SEVERITY_WARNING,
                                                    HOLD_SHORT_S, HINT_VOLUME_DELETING};

/* The two kinds have separate problems, because many users may read only ConfigMaps. */
static const struct config_source {
    const struct model_kind_info *kind;
    const char *key_ref, *env_ref, *volume, *volume_name; /* Fields of a pod spec. */
    struct problem_type missing, replaced;
    enum hint key_hint;
} config_sources[] = {
    {&model_kind_secret,
     "valueFrom.secretKeyRef",
     "secretRef",
     "secret",
     "secretName",
     {"SecretMissing", PROBLEM_SEVERITY_WARNING, HOLD_LONG_S, HINT_SECRET_MISSING},
     {"SecretReplaced", PROBLEM_SEVERITY_NOTE, 0, HINT_CONFIG_REPLACED},
     HINT_SECRET_KEY_MISSING},
    {&model_kind_configmap,
     "valueFrom.configMapKeyRef",
     "configMapRef",
     "configMap",
     "name",
     {"ConfigMapMissing", PROBLEM_SEVERITY_WARNING, HOLD_LONG_S, HINT_CONFIGMAP_MISSING},
     {"ConfigMapReplaced", PROBLEM_SEVERITY_NOTE, 0, HINT_CONFIG_REPLACED},
     HINT_CONFIGMAP_KEY_MISSING},
};
#define CONFIG_SOURCES_COUNT ARRAY_LENGTH(config_sources)

enum presence { PRESENCE_FOUND, PRESENCE_MISSING, PRESENCE_UNKNOWN };

static enum presence look_up(const struct core *core, const struct model_kind_info *kind,
                             const char *namespace_name, const char *name,
                             const struct store_object **ret_object)
{
    const struct implicit *implicit = api_kind(kind)->implicit;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    /* An implicit object, such as kube-root-ca.crt, exists without being stored. */
    if (!model_key_set(&key, kind->kind, namespace_name, name) ||
        (implicit != NULL && string_equal(implicit->name, name)))
        return PRESENCE_UNKNOWN;
    *ret_object = core_get(core, model_key_format(&key, text));
    if (*ret_object != NULL)
        return PRESENCE_FOUND;
    return core_is_quarantined(core, text) ? PRESENCE_UNKNOWN : PRESENCE_MISSING;
}

/* ---- The needs of one version */

struct config_search {
    const struct core *core;
    const char *namespace_name;
    const struct config_source *source;
    json_t *keys; /* For each object that was read, the set of its keys. */
    size_t read_bytes;
    json_t *result;
};

/* The values of a Secret are encrypted, but its keys are not. */
static bool lacks_key(struct config_search *search, const struct store_object *object,
                      const char *key)
{
    static const char *const maps[] = {"data", "binaryData"};
    json_t *keys = json_object_get(search->keys, object->key);
    if (keys == NULL) {
        search->read_bytes += object->body.size_bytes;
        if (search->read_bytes > KEYS_READ_BYTES_MAX)
            return false;
        keys = json_object();
        json_object_set_new(search->keys, object->key, keys);
        for (size_t i = 0; i < 2; i++) {
            struct slice_cursor cursor = {.object = slice_member(object->body, maps[i])};
            while (slice_next_member(&cursor))
                json_object_setn_new(keys, (const char *)cursor.key.data, cursor.key.size_bytes,
                                     json_null());
        }
    }
    return json_object_get(keys, key) == NULL;
}

/* Checks one reference, which may be NULL. `key` is NULL if it refers to the whole object. */
static void check_reference(struct config_search *search, const json_t *reference,
                            const char *name_field, const char *key, bool is_variable)
{
    const char *name = field_text(reference, name_field);
    const struct store_object *object = NULL;
    if (name[0] == '\0')
        return;
    const enum presence presence =
        look_up(search->core, search->source->kind, search->namespace_name, name, &object);
    const bool is_found = presence == PRESENCE_FOUND;
    if (!field_true(reference, "optional") && json_object_get(search->result, "missing") == NULL &&
        (is_found ? key != NULL && lacks_key(search, object, key) : presence == PRESENCE_MISSING))
        json_object_set_new(search->result, "missing",
                            json_pack("{s:s, s:s*}", "name", name, "key", is_found ? key : NULL));
    /* The files of a volume follow the object, but variables keep their values. */
    if (is_found && is_variable &&
        (int64_t)object->created_wall_ms > field_number(search->result, "newest.created", 0))
        json_object_set_new(
            search->result, "newest",
            json_pack("{s:s, s:I}", "name", name, "created", (json_int_t)object->created_wall_ms));
}

static void check_variables(struct config_search *search, const json_t *containers)
{
    JSON_ARRAY_FOREACH (container, containers) {
        const json_t *env = json_object_get(container, "env");
        JSON_ARRAY_FOREACH (item, json_object_get(container, "envFrom"))
            check_reference(search, field_at(item, search->source->env_ref), "name", NULL, true);
        JSON_ARRAY_FOREACH (entry, env) {
            const json_t *reference = field_at(entry, search->source->key_ref);
            check_reference(search, reference, "name", field_text(reference, "key"), true);
        }
    }
}

static void check_files(struct config_search *search, const json_t *volume, const char *name_field)
{
    const json_t *reference = json_object_get(volume, search->source->volume);
    const json_t *items = json_object_get(reference, "items");
    check_reference(search, reference, name_field, NULL, false);
    JSON_ARRAY_FOREACH (item, items)
        check_reference(search, reference, name_field, field_text(item, "key"), false);
}

static void check_configs(struct config_search *search, const json_t *spec)
{
    const json_t *volumes = json_object_get(spec, "volumes");
    check_variables(search, json_object_get(spec, "initContainers"));
    check_variables(search, json_object_get(spec, "containers"));
    JSON_ARRAY_FOREACH (volume, volumes) {
        const json_t *projected = field_at(volume, "projected.sources");
        check_files(search, volume, search->source->volume_name);
        JSON_ARRAY_FOREACH (item, projected)
            check_files(search, item, "name");
    }
}

/* Returns the set of the strings at `path` in the items, except for those named in `skipped`. */
static json_t *collect_names(const json_t *items, const char *path, const json_t *skipped)
{
    json_t *names = json_object();
    JSON_ARRAY_FOREACH (item, items) {
        if (field_at(item, path) != NULL &&
            json_object_get(skipped, field_text(item, "name")) == NULL)
            json_object_set_new(names, field_text(item, path), json_null());
    }
    return names;
}

static json_t *find_needs(const struct core *core, const char *namespace_name, struct bytes body)
{
    json_auto_t *version = model_body_parse(body);
    const json_t *spec = field_at(version, "spec.template.spec");
    spec = spec != NULL ? spec : json_object_get(version, "spec");
    json_t *templates =
        collect_names(field_at(version, "spec.volumeClaimTemplates"), "metadata.name", NULL);
    const char *per_index = json_string_value(json_object_get(
        field_at(version, "spec.template.metadata.annotations"), "shoal.dev/volume-per-index"));
    if (per_index != NULL && string_equal(field_text(version, "spec.completionMode"), "Indexed") &&
        field_at(field_find(field_at(spec, "volumes"), "name", per_index),
                 "persistentVolumeClaim") != NULL)
        json_object_set_new(templates, per_index, json_null());
    json_t *needs = json_pack("{s:o, s:o}", "templates", templates, "claims",
                              collect_names(json_object_get(spec, "volumes"),
                                            "persistentVolumeClaim.claimName", templates));
    for (size_t i = 0; i < CONFIG_SOURCES_COUNT; i++) {
        struct config_search search = {.core = core,
                                       .namespace_name = namespace_name,
                                       .source = &config_sources[i],
                                       .keys = json_object(),
                                       .result = json_object()};
        check_configs(&search, spec);
        json_object_set_new(needs, search.source->kind->singular, search.result);
        json_decref(search.keys);
    }
    return needs;
}

/* Returns a borrowed reference. Assignments arrive grouped by workload. */
static const json_t *needs_of(struct problem_scan *scan, const struct wire_assignment *assignment,
                              const char *namespace_name)
{
    struct core *core = scan->api->host.core;
    const uint8_t *uid = assignment->slot.workload_uid;
    char hash[17];
    if (!ARRAY_EQUAL(scan->needs_workload_uid, uid))
        json_object_clear(scan->needs);
    ARRAY_COPY(scan->needs_workload_uid, uid);
    TEXT_FORMAT(hash, "%016" PRIx64, assignment->template_hash ^ assignment->mutation);
    if (json_object_get(scan->needs, hash) == NULL)
        json_object_set_new(
            scan->needs, hash,
            find_needs(core, namespace_name, core_assignment_body(core, assignment)));
    return json_object_get(scan->needs, hash);
}

/* ---- One pod */

struct running_pod {
    struct problem_scan *scan;
    const struct wire_assignment *assignment;
    struct finding base;
};

/* Returns true if the pod was running before an object was created, so it uses a predecessor. A pod
 * may have waited for the object, so its own creation proves nothing. */
static bool predates(const struct wire_assignment *assignment, wall_ms_t created_wall_ms)
{
    bool has_run = assignment->ready_wall_ms != 0 &&
                   assignment->ready_wall_ms + REPLACED_SLACK_MS < created_wall_ms;
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const wall_ms_t started_wall_ms = assignment->containers[i].started_wall_ms;
        has_run = has_run ||
                  (started_wall_ms != 0 && started_wall_ms + REPLACED_SLACK_MS < created_wall_ms);
    }
    /* Objects take their time from the hybrid clock, which can be ahead of the pod's clock. */
    return has_run && assignment->created_wall_ms + REPLACED_SLACK_MS < created_wall_ms &&
           (assignment->object_generation >> 16) + REPLACED_SLACK_MS < created_wall_ms;
}

/* Reports `finding`, whose message is the object's kind and name followed by `what`. */
static void add_need(const struct running_pod *pod, struct finding finding, const char *what)
{
    buf_auto_t label = BUF_INIT, message = BUF_INIT;
    char node[256];
    buf_printf(&label, "pod/%s on %s", finding.pod,
               nodes_name(pod->scan->api, pod->assignment->node, node));
    buf_printf(&message, "%s \"%s\" %s", finding.other_kind->singular, finding.other, what);
    finding.label = buf_text(&label);
    finding.message = buf_text(&message);
    scan_add(pod->scan, &finding);
}

static void diagnose_config(const struct running_pod *pod, const struct config_source *source,
                            const json_t *result)
{
    struct finding finding = pod->base;
    const char *key = field_text(result, "missing.key");
    char what[MODEL_NAME_CHARS_MAX + 80];
    finding.other_kind = source->kind;
    if (json_object_get(result, "missing") != NULL) {
        TEXT_FORMAT(what, "has no key \"%.253s\" any more, so the pod cannot be started again",
                    key);
        finding.type = &source->missing;
        finding.hint = key[0] != '\0' ? source->key_hint : HINT_NONE;
        finding.other = field_text(result, "missing.name");
        add_need(pod, finding,
                 key[0] != '\0' ? what : "is gone, so the pod cannot be started again");
    } else if (predates(pod->assignment, (wall_ms_t)field_number(result, "newest.created", 0))) {
        finding.type = &source->replaced;
        finding.hint = finding.kind->has_rollouts ? HINT_NONE : HINT_CONFIG_REPLACED_ONCE;
        finding.other = field_text(result, "newest.name");
        add_need(pod, finding,
                 "was created after the pod started, so its variables may be outdated");
    }
}

/* A PVC that was written again but kept its binding, as after a partition, has the same volume. */
static bool is_replaced(const struct running_pod *pod, const struct store_object *pvc)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *binding = NULL;
    return predates(pod->assignment, pvc->created_wall_ms) &&
           (!model_binding_key(pvc->key, pvc->uid, key) ||
            (binding = core_get(pod->scan->api->host.core, key)) == NULL ||
            predates(pod->assignment, binding->created_wall_ms));
}

static void diagnose_claim(const struct running_pod *pod, const char *name)
{
    struct finding finding = pod->base;
    const struct store_object *pvc = NULL;
    finding.type = &volume_gone;
    finding.other_kind = &model_kind_persistentvolumeclaim;
    finding.other = name;
    const enum presence presence =
        look_up(pod->scan->api->host.core, finding.other_kind, finding.namespace_name, name, &pvc);
    if (presence == PRESENCE_UNKNOWN)
        return;
    if (presence == PRESENCE_MISSING) {
        add_need(pod, finding, "is gone, so the pod writes to a deleted volume");
    } else if (is_replaced(pod, pvc)) {
        add_need(pod, finding, "was replaced, but the pod still writes to the old volume");
    } else if (KUBE_METADATA(pvc)->deletion_timestamp_wall_ms != 0) {
        finding.type = &volume_deleting;
        add_need(pod, finding, "is being deleted, and is removed as soon as its pods stop");
    }
}

void diagnose_needs(struct problem_scan *scan, const struct wire_assignment *assignment,
                    struct finding base)
{
    const json_t *needs = needs_of(scan, assignment, base.namespace_name);
    char pod_name[MODEL_NAME_CHARS_MAX + 1], claim[2 * sizeof(pod_name)];
    TEXT_FORMAT(pod_name, "%.*s", BYTES_ARGS(assignment->pod_name));
    base.pod = pod_name;
    const struct running_pod pod = {.scan = scan, .assignment = assignment, .base = base};
    for (size_t i = 0; i < CONFIG_SOURCES_COUNT; i++)
        diagnose_config(&pod, &config_sources[i],
                        json_object_get(needs, config_sources[i].kind->singular));
    JSON_OBJECT_FOREACH (name, none, json_object_get(needs, "claims"))
        diagnose_claim(&pod, name);
    JSON_OBJECT_FOREACH (name, none, json_object_get(needs, "templates")) {
        if (base.kind->runs_to_completion)
            TEXT_FORMAT(claim, "%s-%s-%" PRIu32, name, base.name, assignment->slot.ordinal);
        else
            TEXT_FORMAT(claim, "%s-%s", name, pod_name);
        diagnose_claim(&pod, claim);
    }
}
