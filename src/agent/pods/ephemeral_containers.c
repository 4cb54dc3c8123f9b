/* Pulls the image of an ephemeral container, checks its privileges, and starts it in the running
 * pod. */
#include "src/agent/pods/ephemeral_containers.h"

#include <string.h>

#include "api/host/images.h"
#include "base/array.h"
#include "base/memory.h"
#include "model/admission/pod_security.h"
#include "model/pod/config_refs.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/image_scope.h"
#include "src/agent/images/namespace_images.h"
#include "src/agent/images/pull_secrets.h"
#include "src/agent/images/pulls.h"
#include "src/agent/images/tenant_tags.h"
#include "src/agent/node_capacity.h"
#include "src/agent/pods/config_volumes.h"
#include "src/agent/pods/pod_images.h"
#include "src/agent/pods/service_account.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/podspec/podspec.h"
#include "src/agent/volumes/pvc.h"

struct addition {
    struct agent *agent;
    uint8_t pod_uid[16];
    char *key;
    struct podspec *podspec;
    char *target, *text;
    bool is_privileged;
    void *pull;
    void (*done)(void *user, const struct error *error);
    void *user;
};

static void finish(struct addition *addition, const struct error *error)
{
    addition->done(addition->user, error);
    podspec_free(addition->podspec);
    mem_free(addition->key);
    mem_free(addition->target);
    mem_free(addition->text);
    mem_free(addition);
}

/* Finds the stored image, if the pod's namespace may use it. */
static int find_image(const struct addition *addition, struct image **ret_image,
                      struct error *error)
{
    const struct model_pod *spec = &addition->podspec->spec;
    buf_auto_t secrets = BUF_INIT;
    pull_secrets_list(addition->agent, spec, &secrets);
    return namespace_images_find(addition->agent, spec->namespace_name,
                                 spec->fields.containers.items[0]->image, buf_text(&secrets),
                                 ret_image, error);
}

/* Both the new container's privileges and the pod's count, because they share namespaces. */
static int check_tag(const struct addition *addition, struct error *error)
{
    const struct model_pod *spec = &addition->podspec->spec;
    const struct image *image = addition->podspec->images[0];
    const char *name = spec->fields.containers.items[0]->image;
    struct agent_pod *pod = agent_pod_find(addition->agent, addition->pod_uid);
    return addition->is_privileged || pod == NULL
               ? image_scope_check_privileged(image, spec->namespace_name, name, error)
               : tenant_tags_admit(addition->agent, pod, spec, image, name, error);
}

/* Pins the image for the lifetime of the pod. */
static int hold_image(const struct addition *addition, struct error *error)
{
    struct agent *agent = addition->agent;
    struct podspec *podspec = addition->podspec;
    struct runtime_status status;
    char id[RUNTIME_POD_ID_CHARS + 1], pin[PIN_NAME_BYTES];
    pod_id_format(addition->pod_uid, id);
    if (runtime_pod_status(agent->runtime, id, &status, error) < 0)
        return -1;
    if (find_image(addition, &podspec->images[0], error) < 0)
        return -1;
    podspec->images_count = 1;
    if (check_tag(addition, error) < 0)
        return -1;
    pin_name(addition->pod_uid, status.containers_count, pin);
    return image_store_pin(agent->image_store, pin, podspec->images[0]->id, error);
}

static int start(const struct addition *addition, struct error *error)
{
    struct agent *agent = addition->agent;
    struct podspec *podspec = addition->podspec;
    char host_ip[ADDRESS_TEXT_BYTES_MAX];
    struct podspec_place place;
    podspec_place_here(agent, addition->pod_uid, addition->key, host_ip, &place);
    service_account_add(agent, podspec);
    if (configs_read(agent, podspec, &place, error) < 0 ||
        model_config_check(&podspec->spec, podspec->configs, error) < 0 ||
        pvc_read(agent, podspec, error) < 0 || hold_image(addition, error) < 0 ||
        podspec_translate(podspec, &place, error) < 0)
        return -1;
    struct runtime_container container = podspec->pod.containers[0];
    container.ephemeral = addition->text;
    container.target = addition->target[0] != '\0' ? addition->target : NULL;
    return runtime_add_container(agent->runtime, podspec->id, &container, error);
}

static void try_start(struct addition *addition)
{
    struct error error = ERROR_INIT;
    int result = start(addition, &error);
    finish(addition, result < 0 ? &error : NULL);
}

static void on_pull(void *user, const struct api_pull *state)
{
    struct addition *addition = user;
    if (!state->ended)
        return;
    struct error error = state->error != NULL ? *state->error : ERROR_INIT;
    pull_client_leave(addition->agent, addition->pull);
    if (error.code == ERROR_NONE) {
        try_start(addition);
        return;
    }
    error_prefix(&error, "image %s", addition->podspec->spec.fields.containers.items[0]->image);
    finish(addition, &error);
}

static bool has_image(const struct addition *addition)
{
    const struct kube_container *container = addition->podspec->spec.fields.containers.items[0];
    struct error ignored = ERROR_INIT;
    struct image *image = NULL;
    if (container->image_pull_policy == KUBE_PULL_POLICY_ALWAYS ||
        find_image(addition, &image, &ignored) < 0)
        /* With pull policy Never, a missing image is reported when the container is started. */
        return container->image_pull_policy == KUBE_PULL_POLICY_NEVER;
    image_free(image);
    return true;
}

/* Fails if the container needs a privilege that this node forbids. */
static int check_forbidden(const struct agent *agent, struct bytes body, struct error *error)
{
    model_privileges_t forbidden = 0;
    if (host_forbidden(agent->options->forbid, &forbidden, error) < 0)
        return -1;
    forbidden &= model_privileges_of(body);
    return forbidden == 0 ? 0
                          : error_set(error, ERROR_DENIED, "node %s forbids %s", agent->name,
                                      model_privilege_name(forbidden));
}

void ephemeral_add(void *context, const uint8_t pod_uid[static 16], const char *key,
                   struct bytes body, const char *target, const char *text,
                   void (*done)(void *user, const struct error *error), void *user)
{
    struct agent *agent = context;
    struct error error = ERROR_INIT;
    struct addition *addition = MEM_NEW(struct addition);
    *addition = (struct addition){.agent = agent,
                                  .key = mem_strdup(key),
                                  .target = mem_strdup(target),
                                  .text = mem_strdup(text),
                                  .done = done,
                                  .user = user};
    ARRAY_COPY(addition->pod_uid, pod_uid);
    buf_auto_t reason = BUF_INIT;
    addition->is_privileged = model_needs_administrator(body, &reason);
    int result = check_forbidden(agent, body, &error);
    if (result == 0) {
        addition->podspec = podspec_new(body, &error);
        result = addition->podspec != NULL ? 0 : -1;
    }
    if (result == 0 && has_image(addition)) {
        try_start(addition);
        return;
    }
    if (result == 0)
        result = pull_client_join(agent, addition->podspec->spec.namespace_name,
                                  addition->podspec->spec.fields.containers.items[0]->image,
                                  on_pull, addition, &addition->pull, &error);
    if (result < 0)
        finish(addition, &error);
}
