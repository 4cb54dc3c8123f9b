/* Checks and pins a pod's images, and assembles everything that the runtime needs to start it
 * (`podspec_build`). A pinned image cannot be pruned. */
#include "src/agent/pods/pod_images.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "image/repair.h"
#include "model/admission/runtime_class.h"
#include "model/pod/config_refs.h"
#include "model/pod/identity.h"
#include "network/podnet.h"
#include "shoal/gangs.h"
#include "shoal/priority.h"
#include "src/agent/agent_internal.h"
#include "src/agent/hooks.h"
#include "src/agent/images/image_scope.h"
#include "src/agent/images/namespace_images.h"
#include "src/agent/images/pinned_digest.h"
#include "src/agent/images/pull_secrets.h"
#include "src/agent/images/pulls.h"
#include "src/agent/images/sources/copies.h"
#include "src/agent/images/tenant_tags.h"
#include "src/agent/network/port_watch_polling.h"
#include "src/agent/pods/compose_settings.h"
#include "src/agent/pods/config_volumes.h"
#include "src/agent/pods/csi_volumes.h"
#include "src/agent/pods/service_account.h"
#include "src/agent/pods/service_links.h"
#include "src/agent/podspec/devices.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/remote_servers.h"

/* Limit on the total size of a pod's image configurations, which are typically 10 KB each. They are
 * parsed on the event loop, once for each container or volume. */
#define CONFIGS_BYTES_MAX ((size_t)4 << 20)

/* ---- Checking availability */

struct wanted_image {
    const char *name;
    enum kube_pull_policy policy;
    const char *container; /* The container that runs the image, or NULL for a volume. */
    const char *namespace_name;
};

/* Returns true if the node has the image and needs no network request. */
static bool has_image(struct agent *agent, const struct wanted_image *wanted,
                      const struct image_reference *reference, const struct fetch_request *request)
{
    struct image_known known;
    struct image_reference pinned = {.name = ""};
    bool has = image_store_has_layers(agent->image_store, reference, &known);
    if (request->pinned_digest[0] != '\0') {
        ARRAY_COPY(pinned.digest, request->pinned_digest);
        return image_store_has_layers(agent->image_store, &pinned, &known);
    }
    if (request->loaded.digest[0] != '\0')
        return has && string_equal(known.manifest_digest, request->loaded.digest);
    return has && (wanted->policy != KUBE_PULL_POLICY_ALWAYS || !known.is_pulled) &&
           image_scope_is_usable(agent->options->data_dir, &known, reference, request->secrets);
}

/* Returns true if the image is available under its pull policy. Otherwise starts a pull, or sets
 * the reason in `wait`. */
static bool is_available(struct agent *agent, struct agent_pod *pod,
                         const struct wanted_image *wanted, const char *secrets,
                         struct pulls_wait *wait)
{
    struct image_reference reference;
    struct error error = ERROR_INIT;
    char stored[IMAGE_REFERENCE_BYTES_MAX];
    struct fetch_request request = {.secrets = secrets};
    if (wanted->container != NULL)
        pinned_image_digest(agent, pod, wanted->container, request.pinned_digest);
    request.image = namespace_images_resolve(agent, wanted->namespace_name, wanted->name,
                                             request.pinned_digest, stored);
    if (image_reference_parse(request.image, &reference, &error) < 0 ||
        image_scope_check_name(reference.name, wanted->namespace_name, &error) < 0) {
        TEXT_FORMAT(wait->reason, "InvalidImageName");
        TEXT_COPY(wait->message, error.message);
        return false;
    }
    bool loaded = loaded_find(agent, &reference, &request.loaded);
    if (has_image(agent, wanted, &reference, &request))
        return true;
    if (wanted->policy != KUBE_PULL_POLICY_NEVER || loaded)
        return pulls_join(agent, pod, &request);
    TEXT_FORMAT(wait->reason, "ErrImageNeverPull");
    TEXT_FORMAT(wait->message,
                "image \"%s\" is not on node %s and its %s is Never; load it with: shoal image "
                "load FILE",
                wanted->name, agent->name,
                wanted->container != NULL ? "imagePullPolicy" : "pullPolicy");
    return false;
}

/* Returns true if the node has the data of a source volume. Otherwise starts getting it. Either
 * way, the node keeps the data while the pod waits. */
static bool has_source(struct agent *agent, struct agent_pod *pod, const char *namespace_name,
                       const struct model_volume *volume)
{
    char name[MODEL_SOURCE_NAME_BYTES], image[IMAGE_REFERENCE_BYTES_MAX];
    core_source_name(agent->core, namespace_name, volume->source, name);
    source_copy_note_use(agent, name);
    /* A change of the Secret ends the backoff. */
    buf_auto_t secret = BUF_INIT;
    buf_printf(&secret, "%s/%s", namespace_name, volume->csi->node_publish_secret_ref->name);
    return pulls_join(agent, pod,
                      &(struct fetch_request){.image = source_copy_image(name, image),
                                              .secrets = buf_text(&secret),
                                              .source = volume->source});
}

static enum kube_pull_policy policy_of(enum kube_pull_policy policy, bool accepts_stored)
{
    return accepts_stored && policy == KUBE_PULL_POLICY_ALWAYS ? KUBE_PULL_POLICY_IF_NOT_PRESENT
                                                               : policy;
}

bool pod_images_fetch(struct agent *agent, struct agent_pod *pod, const struct podspec *podspec,
                      bool accepts_stored, struct pulls_wait *ret_wait)
{
    const struct model_pod *spec = &podspec->spec;
    size_t containers_count = spec->all_containers.count;
    struct pulls_wait wait = {.reason = ""};
    buf_auto_t secrets = BUF_INIT;
    bool ready = true;
    pull_secrets_list(agent, spec, &secrets);
    for (size_t i = 0; i < containers_count; i++) {
        const struct kube_container *container = podspec->spec.all_containers.items[i];
        const struct wanted_image wanted = {container->image,
                                            policy_of(container->image_pull_policy, accepts_stored),
                                            container->name, spec->namespace_name};
        ready = is_available(agent, pod, &wanted, buf_text(&secrets), &wait) && ready;
    }
    for (size_t i = 0; i < spec->volumes_count; i++) {
        const struct model_volume *volume = &spec->volumes[i];
        const struct wanted_image wanted = {volume->image,
                                            policy_of(volume->pull_policy, accepts_stored), NULL,
                                            spec->namespace_name};
        if (volume->kind == MODEL_VOLUME_IMAGE)
            ready = is_available(agent, pod, &wanted, buf_text(&secrets), &wait) && ready;
        else if (volume->kind == MODEL_VOLUME_SOURCE)
            ready = has_source(agent, pod, spec->namespace_name, volume) && ready;
    }
    *ret_wait = wait;
    return ready;
}

static int prepare_for_features(struct agent *agent, const struct agent_pod *pod,
                                struct podspec *podspec, struct error *error)
{
    HOOKS_FOREACH (table, features_agent, pod_prepare)
        if ((*table)->pod_prepare(agent, pod, podspec, error) < 0)
            return -1;
    return 0;
}

/* If it returns false, `ret_wait` describes the pull in progress or the failure. */
static bool all_are_available(struct agent *agent, struct agent_pod *pod,
                              const struct podspec *podspec, struct pulls_wait *ret_wait)
{
    bool ready = pod_images_fetch(agent, pod, podspec, false, ret_wait);
    HOOKS_FOREACH (table, features_agent, pod_is_ready)
        ready = (*table)->pod_is_ready(agent, pod, &podspec->spec, ret_wait) && ready;
    if (!ready && ret_wait->reason[0] == '\0')
        pulls_describe(pod, ret_wait);
    return ready;
}

/* The result is final once it is true. Otherwise the ranks could keep waiting for each other,
 * because each reports other messages from then on. */
static bool gang_is_ready(struct agent *agent, struct agent_pod *pod, struct pulls_wait *wait)
{
    const char *message =
        pod->gang != AGENT_GANG_READY ? core_gang_wait(agent->core, pod->uid) : NULL;
    pod->gang = message != NULL ? AGENT_GANG_AWAITED : AGENT_GANG_READY;
    if (message == NULL)
        return true;
    TEXT_FORMAT(wait->reason, "ContainerCreating");
    TEXT_COPY(wait->message, message);
    wait->cause = CAUSE_AWAITS_GANG;
    return false;
}

/* ---- Pinning */

static int check_scope(struct agent *agent, const struct podspec *podspec, struct agent_pod *pod,
                       const struct image *image, const char *name, struct error *error)
{
    if (image_scope_check(image, podspec->spec.namespace_name, error) < 0)
        return -1;
    return tenant_tags_admit(agent, pod, &podspec->spec, image, name, error);
}

/* Pins the container's image, under a name that includes the container's index, and adds the image
 * to `podspec`. */
static int pin_image(struct agent *agent, struct podspec *podspec, struct agent_pod *pod,
                     const struct kube_container *container, struct error *error)
{
    char name[PIN_NAME_BYTES];
    struct image **image = &podspec->images[podspec->images_count];
    /* Use the digest that other pods of this version run, even if the tag has moved. */
    char pinned_digest[IMAGE_DIGEST_BYTES_MAX];
    pinned_image_digest(agent, pod, container->name, pinned_digest);
    char buffer[IMAGE_REFERENCE_BYTES_MAX];
    const char *stored = namespace_images_resolve(agent, podspec->spec.namespace_name,
                                                  container->image, pinned_digest, buffer);
    if ((pinned_digest[0] == '\0' ||
         image_store_find(agent->image_store, pinned_digest, image, error) < 0) &&
        image_store_find(agent->image_store, stored, image, error) < 0)
        return -1;
    pin_name(pod->uid, podspec->images_count++, name);
    if (check_scope(agent, podspec, pod, *image, container->image, error) < 0)
        return -1;
    return image_store_pin(agent->image_store, name, (*image)->id, error);
}

static int find_volume_image(struct agent *agent, const struct podspec *podspec,
                             struct agent_pod *pod, const struct model_volume *volume,
                             struct image **ret_image, struct error *error)
{
    char buffer[IMAGE_REFERENCE_BYTES_MAX], source[MODEL_SOURCE_NAME_BYTES];
    const char *namespace_name = podspec->spec.namespace_name;
    if (volume->kind == MODEL_VOLUME_SOURCE) {
        core_source_name(agent->core, namespace_name, volume->source, source);
        return image_store_find(agent->image_store, source_copy_image(source, buffer), ret_image,
                                error);
    }
    const char *stored = namespace_images_resolve(agent, namespace_name, volume->image, "", buffer);
    if (image_store_find(agent->image_store, stored, ret_image, error) < 0)
        return -1;
    return check_scope(agent, podspec, pod, *ret_image, volume->image, error);
}

static int pin_volume(struct agent *agent, struct podspec *podspec, struct agent_pod *pod,
                      size_t index, struct error *error)
{
    char name[PIN_NAME_BYTES];
    const struct model_volume *volume = &podspec->spec.volumes[index];
    struct image **image = &podspec->volume_images[index];
    if (volume->kind != MODEL_VOLUME_IMAGE && volume->kind != MODEL_VOLUME_SOURCE)
        return 0;
    if (find_volume_image(agent, podspec, pod, volume, image, error) < 0)
        return -1;
    pin_volume_name(pod->uid, index, name);
    return image_store_pin(agent->image_store, name, (*image)->id, error);
}

/* Adds the size of the image's configuration to `*size_bytes`. `image` may be NULL. */
static int count_config(const struct image *image, size_t *size_bytes, struct error *error)
{
    *size_bytes += image != NULL ? image->config_bytes : 0;
    return *size_bytes > CONFIGS_BYTES_MAX
               ? error_set(error, ERROR_LIMIT,
                           "the configurations of a pod's images are limited to %zu MiB in total, "
                           "counting each use; remove large labels from the images",
                           CONFIGS_BYTES_MAX >> 20)
               : 0;
}

static int pin_images(struct agent *agent, struct podspec *podspec, struct agent_pod *pod,
                      struct error *error)
{
    const struct model_pod *spec = &podspec->spec;
    size_t count = spec->all_containers.count;
    size_t size_bytes = 0;
    for (size_t i = 0; i < count; i++)
        if (pin_image(agent, podspec, pod, podspec->spec.all_containers.items[i], error) < 0 ||
            count_config(podspec->images[i], &size_bytes, error) < 0)
            return -1;
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (pin_volume(agent, podspec, pod, i, error) < 0 ||
            count_config(podspec->volume_images[i], &size_bytes, error) < 0)
            return -1;
    return 0;
}

void podspec_place_here(const struct agent *agent, const uint8_t uid[static 16], const char *key,
                        char host_ip[static ADDRESS_TEXT_BYTES_MAX],
                        struct podspec_place *ret_place)
{
    address_format_ip(agent->local_address.ip, host_ip);
    struct address gateway;
    podnet_gateway(agent->podnet, &gateway);
    *ret_place = (struct podspec_place){
        .uid = uid,
        .key = key,
        .node_name = agent->name,
        .host_ip = host_ip,
        .data_dir = agent->options->data_dir,
        .run_dir = agent->options->run_dir,
        .cpu_milli = agent->capacity.cpu_milli,
        .memory_bytes = agent->capacity.memory_bytes,
        .ephemeral_bytes = agent->capacity.ephemeral_bytes,
        .pods_memory_bytes = agent->pods_memory_bytes,
    };
    TEXT_FORMAT(ret_place->dns_ip, "%u.%u.%u.%u", gateway.ip[12], gateway.ip[13], gateway.ip[14],
                gateway.ip[15]);
}

int podspec_choose_users(struct agent *agent, const struct podspec *podspec,
                         struct podspec_place *place, struct error *error)
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    if (podspec->spec.fields.host_users)
        return 0;
    pod_id_format(place->uid, id);
    return runtime_choose_users(agent->runtime, id, &place->users_base, error);
}

/* Fails unless this node has the runtime that the pod asks for. */
static int check_runtime_class(struct agent *agent, const char *name, struct error *error)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (name[0] == '\0')
        return 0;
    if (!model_key_set(&key, MODEL_KIND_RUNTIMECLASS, "", name))
        return error_set(error, ERROR_INVALID, "invalid runtimeClassName");
    struct error missing = ERROR_INIT;
    json_auto_t *class = configs_object(agent, model_key_format(&key, text), &missing);
    if (missing.code == ERROR_NOT_FOUND)
        class = model_runtime_class_builtin(name);
    if (class == NULL)
        *error = missing;
    return class != NULL ? model_runtime_class_check_handler(class, error) : -1;
}

static int apply_compose_settings(struct agent *agent, struct agent_pod *pod,
                                  struct podspec *podspec, struct error *error)
{
    const struct wire_assignment *assignment = core_assignment_of_pod(agent->core, pod->uid);
    struct compose_task task = {.data_dir = agent->options->data_dir};
    struct model_key key;
    if (assignment != NULL && model_workload_key(assignment->workload_key, &key)) {
        ARRAY_COPY(task.workload_uid, assignment->slot.workload_uid);
        task.slot = model_kind_info(key.kind)->runs_per_node ? 0 : assignment->slot.ordinal + 1;
    }
    if (compose_settings_apply(podspec, &task, error) < 0)
        return -1;
    compose_settings_warn(podspec, pod->warning, sizeof(pod->warning));
    return 0;
}

int podspec_build(struct agent *agent, struct agent_pod *pod, struct podspec **ret_podspec,
                  struct pulls_wait *wait, struct error *error)
{
    char host_ip[ADDRESS_TEXT_BYTES_MAX];
    struct podspec_place place;
    podspec_place_here(agent, pod->uid, pod->key, host_ip, &place);
    place.tag = (struct bytes){.data = pod->tag.data, .size_bytes = pod->tag.size_bytes};
    struct bytes body = {.data = pod->body.data, .size_bytes = pod->body.size_bytes};
    struct podspec *podspec = podspec_new(body, error);
    if (podspec == NULL)
        return -1;
    pod_object_read(agent, &place, podspec);
    service_links_add(agent, podspec);
    service_account_add(agent, podspec);
    configs_note_inputs(pod, &podspec->spec);
    bool complete = all_are_available(agent, pod, podspec, wait) && gang_is_ready(agent, pod, wait);
    int result = complete
                     ? configs_read(agent, podspec, &place, error)
                     : error_set_cause(error, ERROR_UNAVAILABLE, wait->cause, "%s", wait->message);
    if (result == 0)
        result = model_config_check(&podspec->spec, podspec->configs, error);
    if (complete)
        TEXT_FORMAT(wait->reason, "CreateContainerConfigError");
    if (result == 0 &&
        (check_runtime_class(agent, podspec->spec.fields.runtime_class_name, error) < 0 ||
         pvc_read(agent, podspec, error) < 0 || remote_servers_find(agent, podspec, error) < 0 ||
         csi_volumes_publish(agent, podspec, &place, error) < 0)) {
        TEXT_FORMAT(wait->reason, "ContainerCreating");
        result = -1;
    }
    pod->is_misplaced = podspec->has_claim_elsewhere;
    if (result == 0 && pin_images(agent, podspec, pod, error) == 0 &&
        prepare_for_features(agent, pod, podspec, error) == 0 &&
        devices_grant(agent, pod->uid, podspec, wait, error) == 0 &&
        podspec_choose_users(agent, podspec, &place, error) == 0 &&
        podspec_translate(podspec, &place, error) == 0 &&
        apply_compose_settings(agent, pod, podspec, error) == 0) {
        podspec->pod.priority =
            core_priority(agent->core, podspec->spec.fields.priority_class_name);
        if (configs_write(agent, pod, &podspec, error) == 0) {
            *ret_podspec = podspec;
            return 0;
        }
        if (error->code == ERROR_UNAVAILABLE)
            TEXT_FORMAT(wait->reason, "ContainerCreating");
    }
    /* A pod that only waits would keep the owner of its host port from being scheduled here. */
    if (podspec != NULL && port_watch_check(agent, &podspec->spec, error) < 0)
        TEXT_FORMAT(wait->reason, "FailedCreatePodSandBox");
    podspec_free(podspec);
    return -1;
}
