#include "src/api/autoscaling/rescaler.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "shoal/autoscaling.h"
#include "src/api/kinds/kinds.h"

/* Between rounds after a change of a decision, and while any autoscaler has a custom target. */
#define SOON_MS    1000
#define ROUND_MS   15000
#define WRITES_MAX 16

/* A request within this process. */
struct rescale {
    LIST_ENTRY(rescale) link;
    struct rescaler *rescaler;
    struct model_key autoscaler;
    char uid[MODEL_UID_TEXT_BYTES];
};

struct rescaler {
    struct api *api;
    LIST_HEAD(, rescale) writes;
    size_t writes_count;
    bool has_targets, is_paused;
    boot_ms_t round_boot_ms;
    char after[MODEL_KEY_TEXT_BYTES_MAX]; /* The last autoscaler of this round so far. */
};

struct rescaler *rescaler_new(struct api *api)
{
    struct rescaler *rescaler = MEM_NEW(struct rescaler);
    rescaler->api = api;
    return rescaler;
}

static void rescale_free(struct rescale *write)
{
    LIST_REMOVE(write, link);
    write->rescaler->writes_count--;

    mem_free(write);
}

void rescaler_free(struct rescaler *rescaler)
{
    while (!LIST_EMPTY(&rescaler->writes))
        rescale_free(LIST_FIRST(&rescaler->writes));
    mem_free(rescaler);
}

/* ---- Writes */

static void on_response(void *user, const struct api_request *request)
{
    struct rescale *write = user;
    json_auto_t *json = json_loads(buf_text(&request->response.body), 0, NULL);
    const bool failed = !string_equal(field_text(json, "kind"), "Scale");
    buf_auto_t message = BUF_INIT;
    if (failed)
        buf_printf(&message, "Cannot scale the target: %s", field_text(json, "message"));
    else
        buf_printf(&message, "New size: %d", (int)field_number(json, "spec.replicas", 0));
    api_object_event(
        write->rescaler->api,
        &(struct api_object_event){.kind = &model_kind_horizontalpodautoscaler,
                                   .namespace_name = write->autoscaler.namespace_name,
                                   .name = write->autoscaler.name,
                                   .uid = write->uid,
                                   .owner_name = "",
                                   .container = "",
                                   .warning = failed,
                                   .reason = failed ? "FailedRescale" : "SuccessfulRescale",
                                   .message = buf_text(&message)});
    rescale_free(write);
}

/* Returns an update of the target's Scale. Its resourceVersion keeps the write from undoing
 * another, such as one that stops the target. */
static struct api_request *scale_request(struct api *api, const struct autoscaled *target)
{
    const struct model_kind_info *kind = target->kind;
    const char *namespace_name = field_text(target->scale, "metadata.namespace");
    const char *name = field_text(target->scale, "metadata.name");
    const char *const parts[] = {"apis",         kind->group,  kind->version, "namespaces",
                                 namespace_name, kind->plural, name,          "scale"};
    struct buf path = BUF_INIT;
    struct api_request *request = request_new(api, &(struct api_client){.local = true});
    request->user = (struct access_user){.name = RESCALER_USER, .role = ACCESS_ADMIN};
    request->method = HTTP1_PUT;
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++) {
        request->parts[request->parts_count++] = mem_strdup(parts[i]);
        buf_printf(&path, "/%s", parts[i]);
    }
    request->path = (char *)buf_take(&path, NULL);
    buf_append_text(&request->user_agent, "horizontal-pod-autoscaler"); /* The field manager. */
    model_json_write(target->scale, &request->body);
    return request;
}

static void start(struct rescaler *rescaler, const struct model_key *autoscaler,
                  const uint8_t uid[static 16], struct api_request *request)
{
    struct rescale *write = MEM_NEW(struct rescale);
    write->rescaler = rescaler;
    write->autoscaler = *autoscaler;
    model_uid_format(uid, write->uid);
    LIST_INSERT_HEAD(&rescaler->writes, write, link);
    rescaler->writes_count++;
    request->on_response = on_response;
    request->on_response_user = write;
    request_start(request);
}

/* ---- Rounds */

static bool is_writing(const struct rescaler *rescaler, const struct model_key *autoscaler)
{
    const struct rescale *write = NULL;
    LIST_FOREACH (write, &rescaler->writes, link)
        if (string_equal(write->autoscaler.name, autoscaler->name) &&
            string_equal(write->autoscaler.namespace_name, autoscaler->namespace_name))
            break;
    return write != NULL;
}

/* A decision applies only to the replica count from which it was made. */
static void apply(struct rescaler *rescaler, const struct store_object *object,
                  const struct model_key *key, const json_t *reference)
{
    struct autoscaled target;
    if (!autoscaled_find(rescaler->api, key->namespace_name, reference, &target))
        return;
    const struct store_object *decision = autoscaled_decision(rescaler->api, target.key);
    json_auto_t *spec = decision != NULL ? slice_parse(slice_member(decision->body, "spec")) : NULL;
    const int64_t current = field_number(target.scale, "spec.replicas", 0);
    const int64_t wanted = field_number(spec, "replicas", current);
    if (wanted != current && field_number(spec, "fromReplicas", -1) == current) {
        json_object_set_new(json_object_get(target.scale, "spec"), "replicas",
                            json_integer(wanted));
        start(rescaler, key, object->uid, scale_request(rescaler->api, &target));
    }
    json_decref(target.scale);
}

static bool visit(struct rescaler *rescaler, const struct store_object *object)
{
    struct model_key key;
    rescaler->is_paused = rescaler->writes_count >= WRITES_MAX || !work_has_budget(rescaler->api);
    if (rescaler->is_paused)
        return false;
    TEXT_COPY(rescaler->after, object->key);
    json_auto_t *reference =
        slice_parse(slice_member(slice_from_member(object->body, "spec"), "scaleTargetRef"));
    if (model_scale_target_is_custom(reference) && model_key_parse(object->key, &key)) {
        rescaler->has_targets = true;
        if (core_coordinates_autoscaler(rescaler->api->host.core, object->key) &&
            !is_writing(rescaler, &key))
            apply(rescaler, object, &key, reference);
    }
    return true;
}

static void run_round(struct rescaler *rescaler, boot_ms_t now_boot_ms)
{
    rescaler->is_paused = false;
    CORE_OBJECTS_FOREACH (object, rescaler->api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_horizontalpodautoscaler, NULL),
                          .after = rescaler->after)
        if (!visit(rescaler, object))
            break;
    if (rescaler->is_paused)
        return;
    rescaler->round_boot_ms = rescaler->has_targets ? now_boot_ms + ROUND_MS : BOOT_MS_NEVER;
    rescaler->has_targets = false;
    rescaler->after[0] = '\0';
}

void rescaler_note_decision(struct api *api, const char *key)
{
    const boot_ms_t soon_boot_ms = api_now(api).boot_ms + SOON_MS;
    char target[MODEL_KEY_TEXT_BYTES_MAX];
    if (model_decision_target(key, target) || soon_boot_ms >= api->rescaler->round_boot_ms)
        return;
    api->rescaler->round_boot_ms = soon_boot_ms;
    api->host.wake(api->host.context);
}

boot_ms_t rescaler_deadline(const struct api *api)
{
    const struct rescaler *rescaler = api->rescaler;

    return rescaler->writes_count < WRITES_MAX ? rescaler->round_boot_ms : BOOT_MS_NEVER;
}

void rescaler_tick(struct api *api)
{
    struct rescaler *rescaler = api->rescaler;
    const boot_ms_t now_boot_ms = api_now(api).boot_ms;
    if (now_boot_ms >= rescaler_deadline(api))
        run_round(rescaler, now_boot_ms);
}
