/* Finds the objects that an older agent would misread (docs/adr/0248). Every write passes through
 * `features_stamp`, so a row of the table is all that a new field or kind needs. */
#include "src/core/step/records/feature_gates.h"

#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_search.h"
#include "model/object/backup_entry.h"
#include "model/object/network_names.h"
#include "model/object/owner.h"
#include "model/pod/compose_network.h"
#include "model/pod/compose_settings.h"
#include "model/pod/gpu_sharing.h"
#include "model/pod/secret_scripts.h"
#include "model/pod/seed_volumes.h"
#include "src/core/step/core_internal.h"
#include "store/quarantine.h"
#include "store/schemas.h"

static const struct core_feature features[] = {
    {.name = "a limit on restarts, such as `restart: \"no\"`,",
     .schema = 14,
     .text = "\"" MODEL_ANNOTATION_RESTART_LIMIT "\""},
    {.name = "the same service name in two Compose projects of a namespace",
     .schema = 14,
     .kind = &model_kind_service,
     .text = "\"" MODEL_ANNOTATION_NETWORK_NAMES "\"",
     .confirms = model_network_names_are_needed},
    {.name = "`network_mode: service:`",
     .schema = 14,
     .text = "\"" MODEL_ANNOTATION_JOIN_NETWORK "\""},
    {.name = "a bind mount of a writable or private file, or of a global service,",
     .schema = 14,
     .text = "\"" MODEL_ANNOTATION_COPY_TARGETS "\""},
    {.name = "a read-only bind mount of an executable file",
     .schema = 14,
     .text = "\"" MODEL_LABEL_COMPOSE_PROJECT "\"",
     .confirms = model_mounts_secret_script},
    {.name = "`shoal restart --overwrite`",
     .schema = 14,
     .text = "\"" MODEL_ANNOTATION_OVERWRITE_FILES "\""},
    {.name = "GPUs that are selected by ID, as in `device_ids`,",
     .schema = 14,
     .text = "\"" MODEL_ANNOTATION_GPU_IDS "\""},
    {.name = "named API keys",
     .schema = 14,
     .kind = &model_kind_ingress,
     .text = "\"" MODEL_INGRESS_ANNOTATION "auth-type\":\"" MODEL_AUTH_TYPE_KEYS "\""},
    {.name = "daily, weekly or monthly backups",
     .schema = CORE_FEATURE_BACKUP_PERIODS,
     .prefix = MODEL_BACKUP_PREFIX "settings",
     .text = "\"periods\":"},
    {.schema = 0},
};

static const struct core_feature *features_of(const struct core *core)
{
    return core->config.features != NULL ? core->config.features : features;
}

/* `kind` is that of `key`, and may be NULL. */
static bool uses(const struct core_feature *feature, const struct model_kind_info *kind,
                 const char *key, struct bytes body)
{
    const bool applies = feature->prefix != NULL ? string_has_prefix(key, feature->prefix)
                         : feature->kind != NULL
                             ? kind == feature->kind
                             : kind != NULL && (kind->pod_keys != NULL || kind->jobs != NULL ||
                                                kind->shares_revisions);
    if (!applies || body.size_bytes == 0 ||
        (feature->text != NULL && !model_json_contains(body, feature->text, 1)))
        return false;
    if (feature->confirms == NULL)
        return true;
    return kind != NULL && kind->jobs != NULL ? model_any_job(kind, body, feature->confirms)
                                              : feature->confirms(body);
}

const struct core_feature *feature_used_by(const struct core *core, const char *key,
                                           struct bytes body)
{
    const struct model_kind_info *kind = model_key_kind(key);
    const struct core_feature *newest = NULL;
    for (const struct core_feature *feature = features_of(core); feature->schema != 0; feature++)
        if ((newest == NULL || feature->schema > newest->schema) && uses(feature, kind, key, body))
            newest = feature;
    return newest;
}

/* Returns true if the stored object had the setting before the cluster had the feature. That is
 * possible for an annotation, for example, which earlier releases stored and ignored. */
static bool predates(const struct core *core, const struct core_feature *feature, const char *key)
{
    const struct store_object *object = store_object(core->store, key);
    return object != NULL && store_schema_of(core->store, key) < feature->schema &&
           uses(feature, model_key_kind(key), key, object->body);
}

/* Returns true if the write only repeats such a setting, from the object itself or an owner. */
static bool is_inherited(const struct core *core, const struct core_feature *feature,
                         const struct store_request *write)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (store_schema_of(core->store, write->key) >= feature->schema)
        return false;
    for (size_t i = model_owners_of(write->body, owners); i-- > 0;)
        if (predates(core, feature, owners[i].key))
            return true;
    return predates(core, feature, write->key);
}

int features_stamp(const struct core *core, bool by_user, struct store_request *write,
                   struct error *error)
{
    const struct model_kind_info *kind = model_key_kind(write->key);
    if (write->verb == STORE_DELETE)
        return 0;
    for (const struct core_feature *feature = features_of(core); feature->schema != 0; feature++) {
        if (feature->schema <= write->schema || !uses(feature, kind, write->key, write->body))
            continue;
        const bool is_on = core_all_support(core, feature->schema);
        /* Stamping an object with the feature's schema keeps older agents out, and thus prevents a
         * rollback. A user's write may do that. A controller that only copies a setting from before
         * the upgrade must not. */
        if (is_on && (by_user || !is_inherited(core, feature, write)))
            write->schema = feature->schema;
        else if (!is_on && by_user && !is_inherited(core, feature, write))
            return error_set(error, ERROR_UNSUPPORTED,
                             "cannot use %s without a newer agent on every node; finish the "
                             "upgrade first",
                             feature->name);
    }
    return 0;
}

uint16_t core_required_schema(const struct core *core)
{
    return store_required_schema(core->store);
}

struct feature_visitor {
    const struct core *core;
    core_feature_visit visit;
    void *context;
};

static bool visit_with_feature(void *context, const struct store_object *object)
{
    const struct feature_visitor *visitor = context;
    /* The body of a quarantined object has crashed an agent, so it is not parsed. */
    const bool may_parse = !store_is_quarantined(visitor->core->store, &object->version);
    visitor->visit(visitor->context, object->key,
                   may_parse ? feature_used_by(visitor->core, object->key, object->body) : NULL);
    return true;
}

void core_each_above_schema(const struct core *core, uint16_t schema, core_feature_visit visit,
                            void *context)
{
    store_each_above_schema(core->store, schema, visit_with_feature,
                            &(struct feature_visitor){core, visit, context});
}
