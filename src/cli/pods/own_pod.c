#include "src/cli/pods/own_pod.h"

#include <string.h>

#include "base/array.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"

#define POLL_MS 50

int own_pod_create(struct own_pod *pod, json_t *manifest, struct error *error)
{
    json_auto_t *owned = manifest, *created = NULL;
    buf_auto_t path = BUF_INIT;
    resource_path(&model_kind_pod, pod->namespace_name, NULL, &path);
    int result =
        client_call_json(pod->client, "POST", buf_text(&path), json_incref(owned), &created, error);
    if (result < 0 && error->cause == CAUSE_NEEDS_USER_NAMESPACE) {
        json_object_set_new(json_object_get(owned, "spec"), "hostUsers", json_false());
        result = client_call_json(pod->client, "POST", buf_text(&path), json_incref(owned),
                                  &created, error);
    }
    buf_append_text(&pod->name, field_text(created, "metadata.name"));
    return result;
}

int own_pod_get(const struct own_pod *pod, json_t **ret_object, struct error *error)
{
    return resource_get(pod->client, &model_kind_pod, pod->namespace_name, buf_text(&pod->name),
                        ret_object, error);
}

bool own_pod_is_fatal(const char *status)
{
    static const char *const reasons[] = {
        "ErrImagePull",     "ImagePullBackOff",           "ErrImageNeverPull",
        "InvalidImageName", "CreateContainerConfigError", "CreateContainerError"};
    for (size_t i = 0; i < ARRAY_LENGTH(reasons); i++)
        if (string_equal(status, reasons[i]))
            return true;
    return false;
}

int own_pod_await_start(struct own_pod *pod, uint32_t timeout_ms, struct error *error)
{
    uint64_t deadline_ms = timeout_ms > 0 ? client_now_ms(pod->client) + timeout_ms : UINT64_MAX;
    bool started = false;
    int result = 0;
    while (result == 0 && !started) {
        json_t *object = NULL;
        struct pod_state state;
        result = own_pod_get(pod, &object, error);
        if (result < 0)
            break;
        pod_state_of(object, pod->cli->io.now_wall_ms(), &state);
        const char *message = pod_state_message(object);
        started = string_equal(field_text(object, "status.phase"), "Running") || state.done;
        if (!started &&
            (own_pod_is_fatal(state.status) || client_now_ms(pod->client) >= deadline_ms))
            result = error_set(error, ERROR_UNAVAILABLE, "%s",
                               message[0] != '\0' ? message : state.status);
        else if (!started)
            output_progress(pod->cli, "%s: %s %s", buf_text(&pod->name), state.status, message);
        json_decref(object);
        if (result == 0 && !started)
            client_sleep(pod->client, POLL_MS);
        if (client_is_interrupted(pod->client))
            result = error_set(error, ERROR_DENIED, "interrupted");
    }
    output_progress_end(pod->cli);
    return result;
}

int own_pod_delete(const struct own_pod *pod, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(&model_kind_pod, pod->namespace_name, buf_text(&pod->name), &path);
    int result = client_delete(pod->client, buf_text(&path), error);
    if (result < 0 && error->code != ERROR_NOT_FOUND)
        return error_prefix(error, "cannot delete pod %s", buf_text(&pod->name));
    return 0;
}
