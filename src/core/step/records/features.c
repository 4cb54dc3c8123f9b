/* Finds the objects that an older agent would misread (docs/adr/0248). Every write passes through
 * `features_stamp`, so a row of the table is all that a new field or kind needs. */
#include "features.h"

#include "base/ascii.h"
#include "base/bytes.h"
#include "core_internal.h"
#include "model/admission/pod_security.h"
#include "model/admission/pod_settings.h"
#include "model/decode/address_pool.h"
#include "model/decode/gateway.h"
#include "model/decode/ingress.h"
#include "model/decode/service.h"
#include "model/encoding/json_search.h"
#include "model/encoding/json_slice.h"
#include "model/object/backup_entry.h"
#include "model/object/owner.h"
#include "model/object/storage_class.h"
#include "model/object/volume.h"
#include "model/pod/compose_settings.h"
#include "model/pod/huge_pages.h"
#include "model/pod/seed_volumes.h"
#include "model/pod/source_volume.h"
#include "shoal/features.h"

/* ---- The table */

/* Follows those of the keys that exist, so that one path fits several kinds. */
static struct bytes descend(struct bytes value, const char *const *keys)
{
    for (; *keys != NULL; keys++) {
        const struct bytes member = slice_from_member(value, *keys);
        value = member.size_bytes > 0 ? member : value;
    }
    return value;
}

static bool has_pod_resources(struct bytes body)
{
    static const char *const path[] = {"data",     "spec", "jobTemplate", "spec",
                                       "template", "spec", NULL};
    return slice_from_member(descend(body, path), "resources").size_bytes > 0;
}

static bool has_job_manager(struct bytes body)
{
    static const char *const path[] = {"spec", "jobTemplate", "spec", NULL};
    const struct bytes name = slice_member(descend(body, path), "managedBy");
    return name.size_bytes > 2 && !bytes_equal_string(name, "\"kubernetes.io/job-controller\"");
}

static bool has_external_driver(struct bytes body)
{
    static const char *const path[] = {"spec", "csi", NULL};
    char name[MODEL_NAME_CHARS_MAX + 1];
    return slice_text(slice_member(descend(body, path), "driver"), name, sizeof(name)) &&
           model_driver_is_external(name);
}

static bool has_external_provisioner(struct bytes body)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    return slice_text(slice_member(body, "provisioner"), name, sizeof(name)) &&
           model_provisioner_is_external(name);
}

static bool requires_user_namespaces(struct bytes body)
{
    return model_pod_security_of(body, "enforce").requires_user_namespace;
}

static bool has_source_ranges(struct bytes body)
{
    return slice_annotation(body, MODEL_ANNOTATION_SOURCE_RANGES).size_bytes > 2 ||
           model_json_contains(body, "\"loadBalancerSourceRanges\":[\"", 5);
}

/* In canonical JSON, this matches only the name of a member, because strings escape quotes. */
#define MEMBER(name)             "\"" name "\":"
#define FEATURE(which)           .id = #which, .schema = (which)
#define GATEWAY_API_PREFIX(kind) MODEL_CUSTOM_PREFIX kind ".gateway.networking.k8s.io/"

static const struct feature features[] = {
    {FEATURE(CORE_FEATURE_SOURCE_VOLUMES), "source volumes",
     .text = MEMBER("csi") "{" MEMBER("driver") "\"" MODEL_SOURCE_DRIVER "\""},
    {FEATURE(CORE_FEATURE_CSI), "CSI volumes", .text = MEMBER("csi") "{" MEMBER("driver")},
    {FEATURE(CORE_FEATURE_CSI), "CSI drivers", &model_kind_persistentvolume,
     .confirms = has_external_driver},
    {FEATURE(CORE_FEATURE_CSI), "CSI drivers", &model_kind_storageclass,
     .confirms = has_external_provisioner},
    {FEATURE(CORE_FEATURE_CSI), "CSI drivers", .kind = &model_kind_csidriver},
    {FEATURE(CORE_FEATURE_CSI), "CSI drivers", .kind = &model_kind_csinode},
    {FEATURE(CORE_FEATURE_CSI), "CSI drivers", .kind = &model_kind_csistoragecapacity},
    {FEATURE(CORE_FEATURE_CSI), "CSI drivers", .kind = &model_kind_volumeattachment},
    {FEATURE(CORE_FEATURE_CSI), "CSI drivers", .kind = &model_kind_volumeattributesclass},
    /* Reservations and default classes need no row, because an older agent just binds later. */
    {FEATURE(CORE_FEATURE_STORAGE_CLASSES), "shared directories", &model_kind_volumebinding,
     .text = MEMBER("directory") "true"},
    {FEATURE(CORE_FEATURE_COPIED_FILES), "copied files",
     .text = MEMBER(MODEL_ANNOTATION_COPY_FILES)},
    {FEATURE(CORE_FEATURE_DOCKER_DEFAULTS), "Swarm's templates",
     .text = MEMBER(MODEL_ANNOTATION_EXPAND_TEMPLATES)},
    {FEATURE(CORE_FEATURE_DOCKER_DEFAULTS), "Swarm's templates",
     .text = MEMBER(MODEL_ANNOTATION_HOSTNAME_TEMPLATE)},
    {FEATURE(CORE_FEATURE_DOCKER_DEFAULTS), "unsafe sysctls", .text = MEMBER("sysctls"),
     .confirms = model_has_unsafe_sysctls},
    {FEATURE(CORE_FEATURE_DOCKER_DEFAULTS), "devices", .text = MEMBER("hostPath"),
     .confirms = model_has_devices},
    {FEATURE(CORE_FEATURE_POD_SIZES), "pod-level resources", .confirms = has_pod_resources},
    {FEATURE(CORE_FEATURE_POD_SIZES), "ContainerResource metrics",
     &model_kind_horizontalpodautoscaler, .text = MEMBER("containerResource") "{"},
    {FEATURE(CORE_FEATURE_CONFINEMENT), "AppArmor, recursiveReadOnly or supplementalGroupsPolicy",
     .confirms = model_has_confinement},
    {FEATURE(CORE_FEATURE_HUGE_PAGES), "huge pages", .text = "uge",
     .confirms = model_mentions_huge_pages},
    {FEATURE(CORE_FEATURE_HUGE_PAGES), "huge pages", &model_kind_resourcequota,
     .confirms = model_mentions_huge_pages},
    {FEATURE(CORE_FEATURE_HUGE_PAGES), "huge pages", &model_kind_limitrange,
     .confirms = model_mentions_huge_pages},
    {FEATURE(CORE_FEATURE_JOB_POLICIES), "managedBy", .text = MEMBER("managedBy"),
     .confirms = has_job_manager},
    {FEATURE(CORE_FEATURE_JOB_POLICIES), "successPolicy", .text = MEMBER("successPolicy") "{"},
    {FEATURE(CORE_FEATURE_REQUIRED_USER_NAMESPACES), "the label " MODEL_USER_NAMESPACES_LABEL,
     &model_kind_namespace, .confirms = requires_user_namespaces},
    {FEATURE(CORE_FEATURE_SOURCE_RANGES), "source ranges", &model_kind_service,
     .confirms = has_source_ranges},
    {FEATURE(CORE_FEATURE_SHARED_ADDRESSES), "shared addresses", &model_kind_service,
     .text = "/allow-shared-ip\":"},
    {FEATURE(CORE_FEATURE_FORWARD_AUTH), "auth-url", &model_kind_ingress,
     .text = MEMBER(MODEL_INGRESS_ANNOTATION "auth-url")},
    {FEATURE(CORE_FEATURE_DNS_CHALLENGES), "dns01", &model_kind_acmeissuer,
     .text = MEMBER("dns01") "{"},
    {FEATURE(CORE_FEATURE_OIDC), "an identity provider", .prefix = PROVIDER_PREFIX "oidc"},
    {FEATURE(CORE_FEATURE_GATEWAY_API), "the Gateway API",
     .prefix = GATEWAY_API_PREFIX("GatewayClass"),
     .text = MEMBER("controllerName") "\"" MODEL_GATEWAY_CONTROLLER "\""},
    /* An older agent would give the same address to a Service. */
    {FEATURE(CORE_FEATURE_GATEWAY_API), "the address of a Gateway",
     .prefix = GATEWAY_API_PREFIX("Gateway"), .text = MEMBER(MODEL_ANNOTATION_FLOATING_ADDRESS)},

    /* These begin without a user's choice, so they must not prevent a rollback. */
    {FEATURE(CORE_FEATURE_VOLUME_GROUPS)},
    {FEATURE(CORE_FEATURE_LEASE_EXTENSIONS)},
    {FEATURE(CORE_FEATURE_WAKING_CONNECTIONS)},
    {FEATURE(CORE_FEATURE_GANG_ATTEMPTS)},
    {FEATURE(CORE_FEATURE_SIGNING_KEYS)},
    {FEATURE(CORE_FEATURE_RUN_OUTCOMES)},
};

const struct feature *feature_at(size_t index)
{
    return index < sizeof(features) / sizeof(features[0]) ? &features[index] : NULL;
}

/* ---- Objects */

/* `kind` is that of `key`, and may be NULL. */
static bool uses(const struct feature *feature, const struct model_kind_info *kind, const char *key,
                 struct bytes body)
{
    const bool applies = feature->prefix != NULL ? string_has_prefix(key, feature->prefix)
                         : feature->kind != NULL
                             ? kind == feature->kind
                             : kind != NULL && (kind->pod_keys != NULL || kind->jobs != NULL ||
                                                kind->shares_revisions);
    if (feature->name == NULL || !applies || body.size_bytes == 0 ||
        (feature->text != NULL && !model_json_contains(body, feature->text, 1)))
        return false;
    if (feature->confirms == NULL)
        return true;
    return kind != NULL && kind->jobs != NULL ? model_any_job(kind, body, feature->confirms)
                                              : feature->confirms(body);
}

const struct feature *feature_used_by(const char *key, struct bytes body)
{
    const struct model_kind_info *kind = model_key_kind(key);
    const struct feature *feature, *newest = NULL;
    for (size_t i = 0; (feature = feature_at(i)) != NULL; i++)
        if ((newest == NULL || feature->schema > newest->schema) && uses(feature, kind, key, body))
            newest = feature;
    return newest;
}

/* Returns true if the stored object had the setting before the cluster had the feature. That is
 * possible for an annotation, for example, which earlier releases stored and ignored. */
static bool predates(const struct core *core, const struct feature *feature, const char *key)
{
    const struct store_object *object = store_object(core->store, key);
    return object != NULL && store_schema_of(core->store, key) < feature->schema &&
           uses(feature, model_key_kind(key), key, object->body);
}

/* Returns true if the write only repeats such a setting, from the object itself or an owner. */
static bool is_inherited(const struct core *core, const struct feature *feature,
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
    const struct feature *feature;
    for (size_t i = 0; write->verb != STORE_DELETE && (feature = feature_at(i)) != NULL; i++) {
        if (feature->schema <= write->schema || !uses(feature, kind, write->key, write->body))
            continue;
        const bool is_on = core_all_support(core, feature->schema);
        /* Controllers must not end the chance of a rollback by repeating an old setting. */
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

uint16_t core_object_schema(const struct core *core, const char *key)
{
    return store_schema_of(core->store, key);
}
