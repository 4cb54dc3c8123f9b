/* Builds the requests with which CSI drivers mount a pod's volumes, and releases the volumes when
 * the pod has ended. */
#include "src/agent/pods/csi_volumes.h"

#include <string.h>

#include "api/api.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "csi/csi.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/kind.h"
#include "runtime/active_pods.h"
#include "shoal/csi.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/pods/service_account.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/volumes/pvc.h"

#define ATTRIBUTE(name)  "csi.storage.k8s.io/" name
#define TOKENS_ATTRIBUTE ATTRIBUTE("serviceAccount.tokens")
#define TOKEN_TTL_S      3600
/* The time that a driver gets to unmount, in addition to the grace periods of the pods. A shutdown
 * waits for 30 s. */
#define UNMOUNT_MS_MAX 20000

/* ---- Requests */

static json_t *read_named(struct agent *agent, enum model_kind kind, const char *namespace_name,
                          const char *name, struct error *error)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (model_key_set(&key, kind, namespace_name, name))
        return configs_object(agent, model_key_format(&key, text), error);
    error_set(error, ERROR_NOT_FOUND, "%s \"%s\" not found", model_kind_info(kind)->singular, name);
    return NULL;
}

/* Adds the data of the Secret that the member "`member`Ref" names, if there is one. */
static int add_secret(struct agent *agent, json_t *request, const char *member, struct error *error)
{
    buf_auto_t name = BUF_INIT;
    buf_printf(&name, "%sRef", member);
    const json_t *reference = json_object_get(request, buf_text(&name));
    if (reference == NULL)
        return 0;
    json_auto_t *secret = read_named(agent, MODEL_KIND_SECRET, field_text(reference, "namespace"),
                                     field_text(reference, "name"), error);
    if (secret == NULL)
        return error_prefix(error, "%s", buf_text(&name));
    json_object_set(request, member, field_at(secret, "data"));
    return 0;
}

/* Returns a new request without the members that describe a pod. */
static json_t *describe_claim(const struct agent *agent, const char *claim_key, struct error *error)
{
    json_t *request = core_csi_volume(agent->core, claim_key, error);
    if (request == NULL)
        return NULL;
    KUBE_LOCAL_TREE(persistent_volume, volume, request);
    json_object_del(request, "spec");
    json_object_set_new(request, "claim", json_string(claim_key));
    KUBE_FOREACH (mode, volume->spec->access_modes)
        json_array_append_new(json_ensure(request, "accessModes", json_array),
                              json_string(kube_access_mode_names[mode]));
    KUBE_FOREACH (option, volume->spec->mount_options)
        json_array_append_new(json_ensure(request, "mountOptions", json_array),
                              json_string(option));
    json_object_update_new(request, slice_parse(volume->spec->csi->json));
    return request;
}

static json_t *describe_inline(const struct model_pod *spec, const struct model_volume *volume)
{
    json_t *request = slice_parse(volume->csi->json);
    json_object_set_new(request, "claim", json_string(""));
    json_object_set_new(request, "name", json_string(volume->name));
    json_object_set_new(field_at(request, "nodePublishSecretRef"), "namespace",
                        json_string(spec->namespace_name));
    return request;
}

/* A driver without a CSIDriver has only persistent volumes. */
static int check_lifecycle(const json_t *request, const struct kube_csi_driver *driver,
                           struct error *error)
{
    const bool is_inline = field_text(request, "claim")[0] == '\0';
    const enum kube_lifecycle_mode wanted =
        is_inline ? KUBE_LIFECYCLE_MODE_EPHEMERAL : KUBE_LIFECYCLE_MODE_PERSISTENT;
    if (!driver->is_set && !is_inline)
        return 0;
    KUBE_FOREACH (mode, driver->spec->volume_lifecycle_modes)
        if (mode == wanted)
            return 0;
    return error_set(error, ERROR_DENIED,
                     "CSIDriver %s must exist and have %s in its volumeLifecycleModes",
                     field_text(request, "driver"), kube_lifecycle_mode_names[wanted]);
}

static int add_tokens(struct agent *agent, const struct podspec *podspec,
                      const struct podspec_place *place, const struct kube_csi_driver *driver,
                      json_t *request, struct error *error)
{
    json_auto_t *tokens = json_object();
    buf_auto_t encoded = BUF_INIT;
    KUBE_FOREACH (wanted, driver->spec->token_requests) {
        const char *audience = wanted->audience;
        json_t *token = service_account_token(
            agent, &podspec->spec, place, audience,
            wanted->has_expiration_seconds ? wanted->expiration_seconds : TOKEN_TTL_S, error);
        if (token == NULL)
            return -1;
        json_object_set_new(tokens, audience, token);
    }
    if (json_object_size(tokens) == 0)
        return 0;
    MEM_AUTO char *text = json_dump_text(tokens, JSON_COMPACT);
    const bool is_secret = driver->spec->service_account_token_in_secrets;
    base64_encode(bytes_of_string(text), &encoded);
    return json_object_set_new(
        json_ensure(request, is_secret ? "nodePublishSecret" : "podAttributes", json_object),
        TOKENS_ATTRIBUTE, json_string(is_secret ? buf_text(&encoded) : text));
}

/* Adds what depends on the pod, and what its driver asks for. */
static int add_pod(struct agent *agent, const struct podspec *podspec,
                   const struct podspec_place *place, const struct kube_csi_driver *driver,
                   json_t *request, struct error *error)
{
    const struct model_pod *spec = &podspec->spec;
    json_object_update_new(
        request,
        json_pack("{s:s, s:s, s:s, s:s}", "tenant", spec->namespace_name, "podID", podspec->id,
                  "podUID", podspec->facts.pod_uid, "fsGroupPolicy",
                  driver->is_set ? kube_fs_group_policy_names[driver->spec->fs_group_policy] : ""));
    if (spec->fields.security_context->has_fs_group)
        json_object_set_new(request, "fsGroup",
                            json_integer((json_int_t)spec->fields.security_context->fs_group));
    if (driver->spec->pod_info_on_mount)
        json_object_set_new(request, "podAttributes",
                            json_pack("{s:s, s:s, s:s, s:s, s:s}", ATTRIBUTE("pod.name"),
                                      podspec->facts.pod_name, ATTRIBUTE("pod.namespace"),
                                      spec->namespace_name, ATTRIBUTE("pod.uid"),
                                      podspec->facts.pod_uid, ATTRIBUTE("serviceAccount.name"),
                                      spec->fields.service_account_name, ATTRIBUTE("ephemeral"),
                                      field_text(request, "claim")[0] == '\0' ? "true" : "false"));
    return check_lifecycle(request, driver, error) < 0 ||
                   add_secret(agent, request, "nodeStageSecret", error) < 0 ||
                   add_secret(agent, request, "nodePublishSecret", error) < 0
               ? -1
               : add_tokens(agent, podspec, place, driver, request, error);
}

/* Volumes of one pod that name the same PVC share a mount. */
static bool is_only_read(const struct model_pod *spec, const char *claim)
{
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (spec->volumes[i].kind == MODEL_VOLUME_CLAIM && !spec->volumes[i].read_only &&
            string_equal(spec->volumes[i].claim, claim))
            return false;
    return true;
}

/* Returns NULL without an error if the volume is not a driver's. */
static json_t *describe_volume(const struct agent *agent, const struct model_pod *spec,
                               const struct model_volume *volume, struct error *error)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct bound_pvc bound;
    if (volume->kind == MODEL_VOLUME_CSI)
        return describe_inline(spec, volume);
    if (volume->kind != MODEL_VOLUME_CLAIM ||
        !model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM, spec->namespace_name,
                       volume->claim) ||
        !pvc_find(agent, model_key_format(&key, text), &bound) || !bound.binding.is_external)
        return NULL;
    json_t *request = describe_claim(agent, text, error);
    if (is_only_read(spec, volume->claim))
        json_object_set_new(request, "readOnly", json_true());
    return request;
}

/* ---- Publishing */

static int publish_volume(struct agent *agent, const struct podspec *podspec,
                          const struct podspec_place *place, const struct model_volume *volume,
                          bool is_repeated, struct error *error)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX] = "";
    struct model_key key;
    json_auto_t *request = describe_volume(agent, &podspec->spec, volume, error);
    if (request == NULL)
        return error->code != ERROR_NONE ? -1 : 0;
    if (model_key_set(&key, MODEL_KIND_CSIDRIVER, "", field_text(request, "driver")) &&
        core_is_quarantined(agent->core, model_key_format(&key, text)))
        return error_set(error, ERROR_UNAVAILABLE, "%s is quarantined", text);
    const struct store_object *object = core_get(agent->core, text);
    /* A copy, because issuing a token may step the core. */
    KUBE_LOCAL(csi_driver, driver, object != NULL ? object->body : (struct bytes){0});
    if (is_repeated && !driver->spec->requires_republish)
        return 0;
    if (add_pod(agent, podspec, place, driver, request, error) < 0)
        return -1;
    if (!is_repeated)
        return csi_publish(agent->csi, request, error);
    csi_republish(agent->csi, request);
    return 0;
}

/* Handles all volumes at once, and reports the first that is not ready. */
static int publish_all(struct agent *agent, struct podspec *podspec,
                       const struct podspec_place *place, bool is_repeated, struct error *error)
{
    int result = 0;
    podspec_set_facts(podspec, place);
    for (size_t i = 0; i < podspec->spec.volumes_count; i++) {
        const struct model_volume *volume = &podspec->spec.volumes[i];
        struct error failure = ERROR_INIT;
        if (publish_volume(agent, podspec, place, volume, is_repeated, &failure) < 0 && result == 0)
            result = error_set(error, failure.code, "volume %s: %s", volume->name, failure.message);
    }
    return result;
}

int csi_volumes_publish(struct agent *agent, struct podspec *podspec,
                        const struct podspec_place *place, struct error *error)
{
    if (publish_all(agent, podspec, place, false, error) == 0)
        return 0;
    const struct agent_pod *pod = agent_pod_find(agent, place->uid);
    if (error->code != ERROR_UNAVAILABLE &&
        strncmp(pod->message, error->message, sizeof(pod->message) - 1) != 0)
        api_object_event(agent->api,
                         &(struct api_object_event){.kind = &model_kind_pod,
                                                    .namespace_name = podspec->spec.namespace_name,
                                                    .name = podspec->facts.pod_name,
                                                    .uid = podspec->facts.pod_uid,
                                                    .container = "",
                                                    .warning = true,
                                                    .reason = "FailedMount",
                                                    .message = error->message});
    return -1;
}

static bool has_external_volume(const struct runtime_pod *pod)
{
    for (size_t i = 0; i < pod->volumes_count; i++)
        if (pod->volumes[i].is_external)
            return true;
    return false;
}

/* Does nothing if the pod's spec is no longer available. */
static int publish_running(struct agent *agent, const struct runtime_pod *running, bool is_repeated,
                           struct error *error)
{
    buf_auto_t key = BUF_INIT;
    uint8_t uid[16];
    struct podspec *podspec = pod_object_describe(agent, running);
    if (podspec == NULL)
        return 0;
    pod_id_parse(running->id, uid);
    buf_printf(&key, "%s/%s", running->namespace_name, running->name);
    const struct podspec_place place = {
        .uid = uid, .key = buf_text(&key), .node_name = agent->name, .host_ip = ""};
    const int result = publish_all(agent, podspec, &place, is_repeated, error);
    podspec_free(podspec);
    return result;
}

int csi_volumes_confirm(void *user, const struct runtime_pod *pod, struct error *error)
{
    struct agent *agent = user;
    for (size_t i = 0; i < pod->volumes_count; i++) {
        const struct runtime_volume *volume = &pod->volumes[i];
        if (!volume->is_external)
            continue;
        if (agent->csi == NULL)
            return error_set(error, ERROR_UNAVAILABLE, "the agent is starting");
        if (csi_confirm_mount(agent->csi, volume->host_path))
            continue;
        if (publish_running(agent, pod, false, error) < 0)
            return -1;
        return error_set(error, ERROR_UNAVAILABLE,
                         "volume %s is no longer mounted; if this lasts, delete the pod",
                         volume->name);
    }
    return 0;
}

void csi_volumes_republish(struct agent *agent)
{
    bool found = false;
    CORE_OBJECTS_FOREACH (object, agent->core, MODEL_KEY_PREFIX(&model_kind_csidriver, NULL))
        found = found || KUBE_OF(csi_driver, object)->spec->requires_republish;
    if (!found)
        return;
    RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime) {
        struct error error = ERROR_INIT;
        if (has_external_volume(pod) && publish_running(agent, pod, true, &error) < 0)
            agent_warn("pod %s/%s: cannot publish again: %s", pod->namespace_name, pod->name,
                       error.message);
    }
}

int csi_volumes_expand(struct agent *agent, const char *claim_key, struct error *error)
{
    json_auto_t *request = describe_claim(agent, claim_key, &ERROR_INIT);
    const int64_t size_bytes = field_number(request, "expandToBytes", 0);
    if (size_bytes <= 0)
        return 0;
    if (add_secret(agent, request, "nodeExpandSecret", error) < 0)
        return -1;
    csi_expand(agent->csi, request, (uint64_t)size_bytes);
    return 0;
}

/* ---- Unmounting */

void csi_volumes_release(struct agent *agent)
{
    if (agent->csi == NULL || !csi_has_volumes(agent->csi))
        return;
    json_auto_t *ids = json_object();
    RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime)
        json_object_set_new(ids, pod->id, json_true());
    for (struct agent_pod *pod = NULL; (pod = pods_next(agent, pod)) != NULL;) {
        char id[RUNTIME_POD_ID_CHARS + 1];
        pod_id_format(pod->uid, id);
        if (pod->state == AGENT_POD_WAITING || pod->state == AGENT_POD_RESTARTING)
            json_object_set_new(ids, id, json_true());
    }
    csi_retain(agent->csi, ids);
}

/* A driver passes its mounts to the host, and has at least one of the kubelet's directories. */
static bool is_driver(const struct runtime_pod *pod)
{
    bool has_directory = false, propagates = false;
    for (size_t i = 0; i < pod->volumes_count; i++)
        has_directory |= pod->volumes[i].host_path != NULL && !pod->volumes[i].is_external &&
                         string_has_prefix(pod->volumes[i].host_path, CSI_KUBELET_DIR);
    for (size_t i = 0; i < pod->containers_count; i++)
        for (size_t k = 0; k < pod->containers[i].mounts_count; k++)
            propagates |= pod->containers[i].mounts[k].propagation == RUNTIME_PROPAGATION_NODE;
    return has_directory && propagates;
}

bool csi_volumes_may_need(struct agent *agent, const char *pod_id)
{
    if (agent->csi != NULL && csi_has_volumes(agent->csi))
        RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime)
            if (string_equal(pod->id, pod_id))
                return is_driver(pod);
    return false;
}

static void estimate_volume(void *context, const struct csi_volume_state *volume)
{
    uint64_t *time_ms = context;
    if (!volume->is_needed)
        *time_ms = max_u64(*time_ms, UNMOUNT_MS_MAX);
}

uint64_t csi_volumes_unmount_ms(struct agent *agent)
{
    uint64_t time_ms = 0;
    csi_volumes_release(agent); /* A pod stops being active some time before that is reported. */
    RUNTIME_ACTIVE_PODS_FOREACH (running, agent->runtime) {
        uint8_t uid[16];
        pod_id_parse(running->id, uid);
        const struct agent_pod *pod = agent_pod_find(agent, uid);
        const struct wire_assignment *assignment = core_assignment_of_pod(agent->core, uid);
        /* A pod drains its connections before the agent is told to stop it. */
        if (has_external_volume(running) &&
            ((pod != NULL && pod->state == AGENT_POD_STOPPING) ||
             (assignment != NULL && assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING)))
            time_ms = max_u64(time_ms, running->grace_ms + (uint64_t)UNMOUNT_MS_MAX);
    }
    csi_each_volume(agent->csi, estimate_volume, &time_ms);
    return time_ms;
}
