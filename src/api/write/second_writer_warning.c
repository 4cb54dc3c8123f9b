#include "src/api/write/second_writer_warning.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/decode/pod.h"
#include "model/decode/workload.h"
#include "model/kube/kubernetes.h"
#include "model/object/finalizers.h"
#include "model/object/harm.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "model/pod/compose_settings.h"
#include "model/pod/volume_type.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/write/same_server_guess.h"

#define CORRUPTS "which corrupts most databases"

/* One version of a workload whose pods run until they are stopped. */
struct writer {
    struct model_workload spec;
    struct model_pod pod;
    uint32_t pods_max; /* The number of pods that it or its autoscaler may run. */
};

struct writer_check {
    struct api_request *request;
    struct writer before, after; /* `before` is zeroed for a new workload. */
    /* The PVC that the request creates, or NULL. */
    const char *new_claim;
    model_access_modes_t new_modes;
    const struct model_volume *volume; /* The volume of `after` that is being checked. */
    bool has_warned;
};

/* ---- Volumes */

static const struct kube_container *find_mounter(struct kube_container_list containers,
                                                 const struct model_volume *volume)
{
    KUBE_FOREACH (container, containers)
        KUBE_FOREACH (mount, container->volume_mounts)
            /* subPathExpr is the usual way to give each pod a directory of its own. */
            if (mount->name == volume->name && !mount->read_only && mount->sub_path_expr[0] == '\0')
                return container;
    return NULL;
}

static bool is_same_volume(const struct model_volume *a, const struct model_volume *b)
{
    if (a->kind != b->kind)
        return false;
    if (a->kind == MODEL_VOLUME_REMOTE)
        return string_equal(a->server, b->server) && string_equal(a->path, b->path);
    return a->kind == MODEL_VOLUME_CLAIM
               ? string_equal(a->claim, b->claim)
               : a->kind == MODEL_VOLUME_HOST_PATH && string_equal(a->host_path, b->host_path);
}

/* Returns the first container of the pod that can write to the volume, or NULL. */
static const struct kube_container *find_writer(const struct model_pod *pod,
                                                const struct model_volume *volume)
{
    const struct kube_container *found = NULL;
    for (size_t i = 0; i < pod->volumes_count && found == NULL; i++) {
        if (pod->volumes[i].read_only || !is_same_volume(&pod->volumes[i], volume))
            continue;
        found = find_mounter(pod->fields.containers, &pod->volumes[i]);
        if (found == NULL)
            found = find_mounter(pod->fields.init_containers, &pod->volumes[i]);
    }
    return found;
}

/* Returns false for devices, sockets and system directories, which hold no pod data. */
static bool is_host_data(const struct model_volume *volume)
{
    static const char *const trees[] = {"/dev",     "/proc",    "/sys", "/run",
                                        "/var/run", "/var/log", "/etc"};
    for (size_t i = 0; i < ARRAY_LENGTH(trees); i++) {
        size_t length = strlen(trees[i]);
        if (strncmp(volume->host_path, trees[i], length) == 0 &&
            (volume->host_path[length] == '/' || volume->host_path[length] == '\0'))
            return false;
    }
    return volume->host_path_type != KUBE_HOST_PATH_TYPE_SOCKET &&
           volume->host_path_type != KUBE_HOST_PATH_TYPE_CHAR_DEVICE;
}

static bool is_directory(const struct model_volume *volume)
{
    return volume->kind == MODEL_VOLUME_REMOTE ||
           (volume->kind == MODEL_VOLUME_HOST_PATH && is_host_data(volume));
}

/* Returns the access modes of the volume's PVC, or 0 if it has none or that does not exist yet. */
static model_access_modes_t modes_of(const struct writer_check *check)
{
    if (check->volume->kind != MODEL_VOLUME_CLAIM)
        return 0;
    if (check->new_claim != NULL)
        return string_equal(check->new_claim, check->volume->claim) ? check->new_modes : 0;
    const struct store_object *pvc =
        lookup_get(check->request->api->host.core, &model_kind_persistentvolumeclaim,
                   check->after.spec.namespace_name, check->volume->claim);
    return pvc != NULL ? model_claim_modes(KUBE_OF(persistent_volume_claim, pvc)) : 0;
}

/* ---- Workloads */

static void add_autoscaler(struct writer *writer,
                           const struct kube_horizontal_pod_autoscaler_spec *spec)
{
    if (string_equal(spec->scale_target_ref->name, writer->spec.name) &&
        string_equal(spec->scale_target_ref->kind, model_kind_info(writer->spec.kind)->name) &&
        spec->max_replicas > writer->pods_max)
        writer->pods_max = spec->max_replicas;
}

static void writer_fini(struct writer *writer)
{
    model_pod_fini(&writer->pod);
    model_workload_fini(&writer->spec);
    *writer = (struct writer){.pods_max = 0};
}

/* Returns false if the workload has no volume of a kind that `is_same_volume` knows. */
static bool may_share_volumes(struct bytes body)
{
    for (const struct model_volume_type *type = model_volume_types; type->name != NULL; type++)
        if ((type->kind == MODEL_VOLUME_CLAIM || type->kind == MODEL_VOLUME_HOST_PATH ||
             type->kind == MODEL_VOLUME_REMOTE) &&
            memmem(body.data, body.size_bytes, type->name, strlen(type->name)) != NULL)
            return true;
    return false;
}

/* Leaves `writer` zeroed for pods without such volumes, and for those that run to completion, which
 * usually share a volume on purpose. */
static bool writer_load(struct api *api, struct bytes body, struct writer *writer)
{
    struct error ignored = ERROR_INIT;
    if (body.size_bytes == 0 || !may_share_volumes(body) ||
        model_workload_decode(body, &writer->spec, &ignored) < 0 ||
        writer->spec.restart_policy != MODEL_RESTART_ALWAYS ||
        model_pod_decode(body, &writer->pod, &ignored) < 0) {
        writer_fini(writer);
        return false;
    }
    const bool scales = model_kind_info(writer->spec.kind)->scalable;
    writer->pods_max = scales ? writer->spec.replicas : 1;
    if (scales)
        CORE_OBJECTS_FOREACH (
            object, api->host.core,
            MODEL_KEY_PREFIX(&model_kind_horizontalpodautoscaler, writer->spec.namespace_name))
            add_autoscaler(writer, KUBE_OF(horizontal_pod_autoscaler, object)->spec);
    return true;
}

/* Returns true if the object mentions the PVC, and its pods are not those of another workload. */
static bool may_mount(const struct store_object *object, const char *claim)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    return memmem(object->body.data, object->body.size_bytes, claim, strlen(claim)) != NULL &&
           !model_deletion_of(object->body).marked &&
           (model_owners_of(object->body, owners) == 0 || model_key_kind(owners[0].key) == NULL ||
            !model_kind_is_workload(model_key_kind(owners[0].key)));
}

static void each_workload(struct writer_check *check, const char *namespace_name,
                          bool (*visit)(struct writer_check *check,
                                        const struct store_object *object))
{
    for (int i = 0; i < MODEL_KINDS_COUNT && !check->has_warned; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        if (!model_kind_is_workload(kind))
            continue;
        CORE_OBJECTS_FOREACH (object, check->request->api->host.core,
                              MODEL_KEY_PREFIX(kind, namespace_name))
            if (!visit(check, object))
                break;
    }
}

/* ---- A second instance of one program */

/* Services whose Compose file shares a volume are meant to use it together. */
static bool are_in_one_project(const struct model_workload *a, const struct model_workload *b)
{
    const char *first = model_pairs_get(&a->labels, MODEL_LABEL_COMPOSE_PROJECT);
    const char *second = model_pairs_get(&b->labels, MODEL_LABEL_COMPOSE_PROJECT);
    return first != NULL && second != NULL && string_equal(first, second);
}

static bool are_second_instances(const struct writer *a, const struct writer *b, const char *claim)
{
    return a->pods_max > 0 && b->pods_max > 0 &&
           (a->spec.kind != b->spec.kind || !string_equal(a->spec.name, b->spec.name)) &&
           pods_run_second_instance(&a->pod, &b->pod, claim,
                                    are_in_one_project(&a->spec, &b->spec));
}

/* Warns only about the write that causes the conflict. */
static bool warn_of_other(struct writer_check *check, const struct store_object *object)
{
    const struct writer *own = &check->after;
    const char *claim = check->volume->claim;
    struct writer other = {.pods_max = 0};
    check->has_warned = may_mount(object, claim) &&
                        writer_load(check->request->api, object->body, &other) &&
                        are_second_instances(own, &other, claim) &&
                        !are_second_instances(&check->before, &other, claim);
    if (check->has_warned)
        respond_harm(check->request,
                     MODEL_HARM_SECOND_WRITER
                     "%s/%s would run the same program as %s/%s on the PVC \"%s\", " CORRUPTS
                     "; stop the other one first, use another PVC, or mount it read-only",
                     model_kind_info(own->spec.kind)->singular, own->spec.name,
                     model_kind_info(other.spec.kind)->singular, other.spec.name,
                     check->volume->claim);
    writer_fini(&other);
    return !check->has_warned;
}

/* ---- The checks */

/* A PVC's access mode shows whether it is meant to be shared. For a directory, the only sign is
 * that several replicas use it from the start. `pods_before` could write to it until now. */
static void warn_of_replicas(struct writer_check *check, uint32_t pods_before)
{
    const struct writer *after = &check->after;
    const model_access_modes_t modes = modes_of(check);
    const bool is_unshared =
        modes != 0 && (modes & (MODEL_ACCESS_MANY | MODEL_ACCESS_ONCE_POD)) == 0;
    check->has_warned =
        after->pods_max > 1 &&
        (is_unshared ? pods_before <= 1 : pods_before == 1 && is_directory(check->volume));
    if (check->has_warned)
        respond_harm(check->request,
                     MODEL_HARM_SECOND_WRITER
                     "up to %u pods of %s/%s would write to the volume \"%s\" at once, " CORRUPTS
                     "; keep one replica, mount it read-only, or give each pod its own volume with "
                     "a StatefulSet's volumeClaimTemplates",
                     after->pods_max, model_kind_info(after->spec.kind)->singular, after->spec.name,
                     is_unshared ? check->volume->claim : check->volume->name);
    else if (is_unshared && after->pods_max > 0 &&
             (pods_before == 0 || after->spec.template_hash != check->before.spec.template_hash))
        each_workload(check, after->spec.namespace_name, warn_of_other);
}

/* Describes the risk that a rolling update poses to the volume, or returns NULL. */
static const char *danger_of(const struct writer_check *check)
{
    static const char two_writers[] =
        "would run the old and the new pod at once on the writable volume";
    if (check->volume->kind != MODEL_VOLUME_CLAIM)
        return is_directory(check->volume) && check->after.spec.replicas <= 1 ? two_writers : NULL;
    if ((modes_of(check) & MODEL_ACCESS_ONCE_POD) != 0)
        return "cannot finish, because the new pod waits for the old one to release the "
               "ReadWriteOncePod volume";
    return (modes_of(check) & MODEL_ACCESS_MANY) == 0 ? two_writers : NULL;
}

/* The warning is a harm only once a write starts such an update. */
static void warn_of_surge(struct writer_check *check, uint32_t pods_before)
{
    const struct model_workload *spec = &check->after.spec;
    const char *setting = api_kind(model_kind_info(spec->kind))->no_surge_setting;
    const char *danger = setting != NULL ? danger_of(check) : NULL;
    uint32_t surge = 0, unavailable = 0;
    buf_auto_t text = BUF_INIT;
    model_strategy_resolve(&spec->strategy, spec->replicas > 0 ? spec->replicas : 1, &surge,
                           &unavailable);
    check->has_warned = danger != NULL && surge > 0;
    if (!check->has_warned)
        return;
    buf_printf(&text, "a rolling update of %s %s \"%s\"; set %s, or mount it read-only", spec->name,
               danger, check->volume->name, setting);
    if (pods_before == 1 && check->after.pods_max > 0 &&
        spec->template_hash != check->before.spec.template_hash &&
        (modes_of(check) & MODEL_ACCESS_ONCE_POD) == 0)
        respond_harm(check->request, MODEL_HARM_SECOND_WRITER "%s", buf_text(&text));
    else
        respond_warning(check->request, buf_text(&text));
}

/* Calls `warn` for the volumes that the new version writes to, until it has warned. */
static void each_written(struct writer_check *check,
                         void (*warn)(struct writer_check *check, uint32_t pods_before))
{
    for (size_t i = 0; i < check->after.pod.volumes_count && !check->has_warned; i++) {
        check->volume = &check->after.pod.volumes[i];
        if (find_writer(&check->after.pod, check->volume) != NULL)
            warn(check, find_writer(&check->before.pod, check->volume) != NULL
                            ? check->before.pods_max
                            : 0);
    }
}

static void check_autoscaler(struct writer_check *check, const char *namespace_name,
                             struct bytes autoscaler)
{
    struct api *api = check->request->api;
    KUBE_LOCAL(horizontal_pod_autoscaler, decoded, autoscaler);
    const struct model_kind_info *kind = model_kind_find(decoded->spec->scale_target_ref->kind);
    if (kind == NULL || !kind->scalable)
        return;
    const struct store_object *target =
        lookup_get(api->host.core, kind, namespace_name, decoded->spec->scale_target_ref->name);
    if (target != NULL && writer_load(api, target->body, &check->before) &&
        writer_load(api, target->body, &check->after)) {
        add_autoscaler(&check->after, decoded->spec);
        each_written(check, warn_of_replicas);
    }
}

/* Workloads can be created before their PVC, and their pods then start together. */
static bool check_waiting_workload(struct writer_check *check, const struct store_object *object)
{
    if (may_mount(object, check->new_claim) &&
        writer_load(check->request->api, object->body, &check->after))
        each_written(check, warn_of_replicas);
    writer_fini(&check->after);
    return !check->has_warned;
}

void writers_warn(struct api_request *request, const struct model_key *key, struct bytes before,
                  struct bytes after)
{
    const struct model_kind_info *kind = model_kind_info(key->kind);
    struct writer_check check = {.request = request};
    if (model_kind_is_workload(kind)) {
        if (writer_load(request->api, after, &check.after))
            (void)writer_load(request->api, before, &check.before);
        each_written(&check, warn_of_replicas);
        check.has_warned = false;
        each_written(&check, warn_of_surge);
    } else if (kind->autoscales) {
        check_autoscaler(&check, key->namespace_name, after);
    } else if (kind->owns_volume_data && before.size_bytes == 0) { /* A new PVC. */
        check.new_claim = key->name;
        KUBE_LOCAL(persistent_volume_claim, pvc, after);
        check.new_modes = model_claim_modes(pvc);
        each_workload(&check, key->namespace_name, check_waiting_workload);
    }
    writer_fini(&check.before);
    writer_fini(&check.after);
}
