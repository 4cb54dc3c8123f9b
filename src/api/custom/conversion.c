/* Calls conversion webhooks. */
#include "src/api/custom/conversion.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/custom/object.h"
#include "model/custom/review.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "model/schema/limits.h"
#include "src/api/calls/call.h"
#include "src/api/custom/definitions.h"
#include "src/api/lookup/lookup.h"

/* Kubernetes waits 30 s. This is shorter, so that the client receives the cause before its request
 * times out. */
#define TIMEOUT_MS 20000
/* A batch has at most one object of the maximum size, and a conversion may enlarge it. */
#define RESPONSE_BYTES_MAX  ((size_t)4 << 20)
#define RESPONSE_VALUES_MAX ((size_t)2 * MODEL_REQUEST_VALUES_MAX)

struct conversion {
    struct api *api;
    uint64_t tenant;
    const struct model_kind_info *kind;
    json_t *objects;
    json_t *sent, *review; /* The objects of the current call, and its body. */
    bool joins_status;     /* That call converts them to the version of their status. */
    struct call *call;
    bool is_throttled;
    conversion_done done;
    void *user;
};

static const char *status_version(const json_t *object)
{
    return field_text(object, "shoal." STATUS_VERSION);
}

/* A response may also be a Status or a Scale. */
static bool is_in_other_version(const struct model_kind_info *kind, const json_t *object)
{
    const char *api_version = field_text(object, "apiVersion");
    return kind->custom != NULL && string_has_prefix(api_version, kind->group) &&
           api_version[strlen(kind->group)] == '/' && !quarantine_is_marked(object) &&
           (!string_equal(api_version, kind->api_version) || status_version(object)[0] != '\0');
}

bool conversion_is_needed(const struct model_kind_info *kind, const json_t *object)
{
    return is_in_other_version(kind, object) && kind->custom->definition->webhook != NULL;
}

json_t *custom_in_version(struct api *api, const struct model_kind_info *kind, json_t *item)
{
    if (!is_in_other_version(kind, item))
        return item;
    json_t *copy = model_json_copy(item);
    json_decref(item);
    model_custom_prune(definitions_load(api, kind), copy);
    return copy;
}

/* ---- Calls. An object whose status is in another version is first converted to that version
 * without it. Each call handles the objects that take the same next step. */

static const char *next_version(const struct conversion *conversion, const json_t *object)
{
    if (!conversion_is_needed(conversion->kind, object))
        return "";
    return status_version(object)[0] != '\0' ? status_version(object)
                                             : conversion->kind->api_version;
}

static bool takes_step(const struct conversion *conversion, const json_t *object,
                       const char *api_version)
{
    return (status_version(object)[0] != '\0') == conversion->joins_status &&
           string_equal(next_version(conversion, object), api_version);
}

static const char *new_uid(struct api *api, char text[static MODEL_UID_TEXT_BYTES])
{
    const uint64_t seed[] = {core_hlc(api->host.core), ++api->request_seed, relay_self(api)};
    const uint64_t uid[] = {hash64(seed, sizeof(seed), 0), hash64(seed, sizeof(seed), 1)};
    return model_uid_format((const uint8_t *)uid, text);
}

static void on_response(void *user, const struct call_result *result);

/* Returns false if every object is in the wanted version. */
static bool call_next(struct conversion *conversion)
{
    const struct model_definition *definition = conversion->kind->custom->definition;
    const char *api_version = "";
    char uid[MODEL_UID_TEXT_BYTES];
    buf_auto_t body = BUF_INIT;
    json_array_clear(conversion->sent);
    for (size_t i = 0; i < json_array_size(conversion->objects); i++) {
        json_t *object = json_array_get(conversion->objects, i);
        if (api_version[0] == '\0') {
            api_version = next_version(conversion, object);
            conversion->joins_status = status_version(object)[0] != '\0';
        }
        if (api_version[0] == '\0' || !takes_step(conversion, object, api_version))
            continue;
        object = json_copy(object);
        if (conversion->joins_status)
            json_object_del(object, "status");
        json_array_append_new(conversion->sent, object);
    }
    if (api_version[0] == '\0')
        return false;
    json_decref(conversion->review);
    conversion->review = model_review_request(definition, api_version,
                                              new_uid(conversion->api, uid), conversion->sent);
    model_json_write(conversion->review, &body);
    conversion->call = call_start(conversion->api,
                                  &(struct call_request){.server.config = definition->webhook,
                                                         .suffix = "?timeout=20s",
                                                         .body = bytes_of_buf(&body),
                                                         .timeout_ms = TIMEOUT_MS,
                                                         .response_bytes_max = RESPONSE_BYTES_MAX,
                                                         .tenant = conversion->tenant},
                                  on_response, conversion);
    return true;
}

static void join_status(const json_t *original, json_t *converted)
{
    json_t *extension = json_object_get(converted, "shoal");
    json_object_del(converted, "status");
    json_object_set_new(converted, "status", model_json_copy(json_object_get(original, "status")));
    json_object_del(extension, STATUS_VERSION);
    if (json_object_size(extension) == 0)
        json_object_del(converted, "shoal");
}

static void replace_objects(struct conversion *conversion, const json_t *converted)
{
    const char *api_version = field_text(conversion->review, "request.desiredAPIVersion");
    const struct model_custom_version *version =
        model_definition_api_version(conversion->kind->custom->definition, api_version);
    for (size_t i = 0, at = 0; i < json_array_size(conversion->objects); i++) {
        const json_t *original = json_array_get(conversion->objects, i);
        if (!takes_step(conversion, original, api_version))
            continue;
        json_t *object = json_array_get(converted, at++);
        if (conversion->joins_status)
            join_status(original, object);
        if (version != NULL)
            model_custom_prune(definitions_load(conversion->api, &version->info), object);
        json_array_set(conversion->objects, i, object);
    }
}

static int take_response(struct conversion *conversion, const struct call_result *result,
                         struct error *error)
{
    if (result->error != NULL)
        return error_set(error, result->error->code, "%s", result->error->message);
    if (result->status < 200 || result->status > 206)
        return error_set(error, ERROR_INVALID, "the server responded with the status code %u",
                         result->status);
    json_auto_t *response = model_parse_bounded(result->body, RESPONSE_VALUES_MAX, error);
    json_auto_t *converted =
        response != NULL
            ? model_review_result(conversion->review, conversion->sent, response, error)
            : NULL;
    const bool is_valid = converted != NULL;
    if (is_valid)
        replace_objects(conversion, converted);
    return is_valid ? 0 : -1;
}

static void on_response(void *user, const struct call_result *result)
{
    struct conversion *conversion = user;
    struct error error = ERROR_INIT;
    conversion->call = NULL;
    conversion->is_throttled = result->is_throttled;
    if (take_response(conversion, result, &error) < 0) {
        error_prefix(&error, "conversion webhook for %.320s, Kind=%s failed",
                     field_text(json_array_get(conversion->sent, 0), "apiVersion"),
                     conversion->kind->name);
        conversion->done(conversion->user, NULL, error.message);
    } else if (call_next(conversion)) {
        return;
    } else {
        conversion->done(conversion->user, conversion->objects, NULL);
    }
    conversion_cancel(conversion);
}

struct conversion *conversion_start(struct api *api, uint64_t tenant,
                                    const struct model_kind_info *kind, const json_t *objects,
                                    conversion_done done, void *user)
{
    struct conversion *conversion = MEM_NEW(struct conversion);
    *conversion = (struct conversion){.api = api,
                                      .tenant = tenant,
                                      .kind = kind,
                                      .objects = json_copy((json_t *)(uintptr_t)objects),
                                      .sent = json_array(),
                                      .done = done,
                                      .user = user};
    definition_hold(kind);
    const bool has_started = call_next(conversion);
    ASSERT(has_started);
    return conversion;
}

bool conversion_is_throttled(const struct conversion *conversion)
{
    return conversion->is_throttled;
}

void conversion_cancel(struct conversion *conversion)
{
    if (conversion == NULL)
        return;
    call_cancel(conversion->call);
    definition_drop(conversion->kind);
    json_decref(conversion->objects);
    json_decref(conversion->sent);
    json_decref(conversion->review);
    mem_free(conversion);
}
