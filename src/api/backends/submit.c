/* Commits a write to a backend. This does for a cached object what the core does for a stored one:
 * it checks preconditions, sets the server's metadata and honors finalizers. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/finalizers.h"
#include "src/api/auth/authorize.h"
#include "src/api/backends/cache.h"
#include "src/api/changes/changes.h"
#include "src/api/request/failures.h"
#include "src/api/watch/flush.h"
#include "src/api/write/delete.h"

/* How often the deletion of one item of a collection is tried while the item keeps changing. */
#define DELETE_ATTEMPTS_MAX 16

/* ---- Computing the write */

static bool has_finalizers(const json_t *object)
{
    return json_array_size(field_at(object, "metadata.finalizers")) > 0;
}

static int check_preconditions(const struct core_request *request, const struct text_entry *base,
                               const json_t *live, struct error *error)
{
    char uid[MODEL_UID_TEXT_BYTES];
    if (live == NULL && request->verb == CORE_DELETE)
        return error_set(error, ERROR_NOT_FOUND, "not found");
    if (request->precondition_uid != NULL &&
        !string_equal(model_uid_format(request->precondition_uid, uid),
                      field_text(live, "metadata.uid")))
        return error_set(error, ERROR_CONFLICT, "precondition failed: the object's UID is not %s",
                         uid);
    /* As in Kubernetes, an update of a missing Lease or Event creates it, whatever its version. */
    if (base != NULL && request->precondition_hlc != 0 &&
        request->precondition_hlc != base->object.version)
        return error_set(error, ERROR_CONFLICT, CONFLICT_MESSAGE);
    return 0;
}

static void set_identity(struct cache *cache, const struct core_request *request,
                         const json_t *live, json_t *object)
{
    static const char *const kept[] = {"uid", "creationTimestamp", "resourceVersion"};
    struct api *api = cache->api;
    const struct instant now = api_now(api);
    json_t *metadata = json_object_get(object, "metadata");
    for (size_t i = 0; i < ARRAY_LENGTH(kept); i++) {
        json_t *value = json_object_get(json_object_get(live, "metadata"), kept[i]);
        if (value != NULL)
            json_object_set(metadata, kept[i], value);
    }
    if (live != NULL)
        return;
    const uint64_t words[4] = {revision_peer(api), now.wall_ms, now.boot_ms, ++cache->clock};
    uint8_t uid[16];
    char text[MODEL_UID_TEXT_BYTES];
    model_uid_generate(words, (uint64_t)cache->kind->kind, uid);
    json_object_set_new(
        metadata, "uid",
        json_string(model_uid_format(request->has_new_uid ? request->new_uid : uid, text)));
    json_object_set_new(metadata, "creationTimestamp", present_time(now.wall_ms));
}

/* Returns the object that results from the request, or NULL with `error`. For an object that is
 * removed, that is its final state. */
static json_t *next_object(struct cache *cache, const struct core_request *request,
                           const struct text_entry *base, const json_t *live, struct error *error)
{
    const struct bytes before = base != NULL ? bytes_of_string(base->object.text) : request->body;
    buf_auto_t text = BUF_INIT;
    int result = 0;
    if (request->verb == CORE_DELETE && has_finalizers(live))
        model_deletion_mark(before, false, api_now(cache->api).wall_ms, &text);
    else if (request->verb == CORE_DELETE)
        buf_append_bytes(&text, before);
    else if (field_at(live, "metadata.deletionTimestamp") != NULL)
        result = model_deletion_keep(before, request->body, &text, error);
    else
        buf_append_bytes(&text, request->body);
    json_t *object = result == 0 ? model_body_parse(bytes_of_buf(&text)) : NULL;
    if (object != NULL) {
        set_identity(cache, request, live, object);
        if (field_at(object, "metadata.deletionTimestamp") != NULL)
            json_object_set_new(json_object_get(object, "metadata"), "deletionGracePeriodSeconds",
                                json_integer(0));
        cache->backend->normalize(object);
    }
    return object;
}

/* Fills in `write` from the request and the cached object. Sets `*ret_live` to that object, or
 * NULL. The caller releases it and `write->object`, even on failure. */
static int plan(struct cache *cache, const struct core_request *request,
                struct backend_write *write, json_t **ret_live, struct error *error)
{
    const struct text_entry *base =
        request->verb != CORE_CREATE ? cache_entry(cache, request->key) : NULL;
    json_t *live = *ret_live = base != NULL ? text_object_parse(&base->object) : NULL;
    *write = (struct backend_write){.key = request->key,
                                    .base_version = base != NULL ? base->object.version : 0,
                                    .dry_run = request->dry_run};
    if (live != NULL)
        cache->backend->normalize(live);
    if (check_preconditions(request, base, live, error) < 0)
        return -1;
    write->object = next_object(cache, request, base, live, error);
    if (write->object == NULL)
        return -1;
    write->deletes = !has_finalizers(write->object) &&
                     (request->verb == CORE_DELETE ||
                      field_at(write->object, "metadata.deletionTimestamp") != NULL);
    return 0;
}

/* ---- A write in progress */

struct submission {
    struct cache *cache;
    struct api_request *request; /* Awaited; NULL for `backend_delete`. */
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    enum core_verb verb;
    bool existed, dry_run;
    uint64_t began;
    /* For `backend_delete`. */
    void (*reply)(void *user, enum error_code code, const char *message, struct bytes object);
    void *user;
    unsigned attempts;
};

static struct submission *submission_new(struct cache *cache, const struct core_request *request)
{
    struct submission *submission = MEM_NEW(struct submission);
    *submission = (struct submission){.cache = cache,
                                      .verb = request->verb,
                                      .dry_run = request->dry_run,
                                      .began = cache_begin_read(cache)};
    TEXT_COPY(submission->key, request->key);
    return submission;
}

static void observe_reply(const struct submission *submission, const struct backend_reply *reply)
{
    bool written = reply->code == ERROR_NONE && !submission->dry_run;
    if (written || reply->code == ERROR_EXISTS)
        cache_observe(submission->cache, submission->key, reply->object, submission->began,
                      written);
}

/* ---- Requests for one object */

static void respond_object(struct api_request *request, const struct submission *submission,
                           const struct text_object *object, const char *result)
{
    const struct model_kind_info *kind = submission->cache->kind;
    json_t *json = cache_present(submission->cache, object);
    if (!submission->dry_run)
        changes_served(request, kind, (struct presented){.tree = json});
    respond_header(request, "Shoal-Result", submission->verb == CORE_DELETE ? "deleted" : result);
    json = view_in_version(view_old_version(request, kind), json);
    if (submission->verb == CORE_DELETE && object->deleted)
        respond_json(request, 200, delete_status(json));
    else
        respond_json(request, submission->existed ? 200 : 201, json);
}

static void respond_reply(struct api_request *request, const struct submission *submission,
                          const struct backend_reply *reply)
{
    char holds[24];
    if (reply->holds_ms > 0) {
        TEXT_FORMAT(holds, "%" PRIu64, reply->holds_ms);
        respond_header(request, "Shoal-Lease-Holds-Ms", holds);
    }
    if (reply->code == ERROR_NONE) {
        respond_object(request, submission, reply->object,
                       submission->existed ? "configured" : "created");
    } else if (reply->code == ERROR_EXISTS && submission->verb != CORE_CREATE) {
        write_read_again(request->write);
        request_restart(request);
    } else {
        respond_write_failure(request, submission->key, reply->code, reply->message);
    }
}

static void on_written(void *user, const struct backend_reply *reply)
{
    struct submission *submission = user;
    observe_reply(submission, reply);
    struct api_request *request = request_resume(submission->request);
    if (request != NULL)
        respond_reply(request, submission, reply);
    mem_free(submission);
}

/* Runs the checks that need the complete object. Sends an error response and returns false if one
 * fails. */
static bool admits(struct api_request *request, const struct cache *cache, const json_t *live,
                   const json_t *object)
{
    const struct model_legacy_version *version = view_old_version(request, cache->kind);
    struct access_attrs create = access_attrs_of(request);
    const char *field = NULL;
    const char *problem = version != NULL && version->check_write != NULL
                              ? version->check_write(live, object, &field)
                              : NULL;
    /* As in Kubernetes, an update that creates the object also needs "create". */
    create.verb = "create";
    if (live == NULL && !access_requires(request, &create))
        return false;
    if (problem != NULL)
        respond_failure(request, 422, "Invalid", NULL, "%s: %s", field, problem);
    return problem == NULL &&
           (cache->backend->admit == NULL || cache->backend->admit(request, object));
}

static void commit(struct api_request *request, struct cache *cache,
                   const struct core_request *core_request, const struct backend_write *write,
                   const json_t *live)
{
    struct submission *submission = submission_new(cache, core_request);
    bool renews = write->unconditional && cache->backend->always_renews;
    submission->existed = live != NULL;
    if (!write->deletes && !renews && json_equal(live, write->object)) {
        respond_object(request, submission, &cache_entry(cache, core_request->key)->object,
                       "unchanged");
        mem_free(submission);
        return;
    }
    submission->request = request_await(request, true);
    cache->backend->put(cache->api, write, on_written, submission);
}

void backend_submit(struct api_request *request, const struct model_kind_info *kind,
                    const struct core_request *core_request)
{
    struct cache *cache = cache_of(request->api, kind);
    struct backend_write write;
    struct error error = ERROR_INIT;
    json_auto_t *live = NULL;
    if (plan(cache, core_request, &write, &live, &error) < 0) {
        respond_write_failure(request, core_request->key, error.code, error.message);
    } else if (core_request->verb == CORE_DELETE || admits(request, cache, live, write.object)) {
        write.unconditional = request->method == HTTP1_PUT && core_request->precondition_hlc == 0;
        commit(request, cache, core_request, &write, live);
    }
    json_decref(write.object);
}

/* ---- Items of a collection */

static void attempt_deletion(struct submission *submission);

static void end_deletion(struct submission *submission, enum error_code code, const char *message)
{
    submission->reply(submission->user, code, message, (struct bytes){.data = NULL});
    mem_free(submission);
}

static void on_deleted(void *user, const struct backend_reply *reply)
{
    struct submission *submission = user;
    observe_reply(submission, reply);
    if (reply->code != ERROR_EXISTS)
        end_deletion(submission, reply->code, reply->message);
    else if (++submission->attempts == DELETE_ATTEMPTS_MAX)
        end_deletion(submission, ERROR_CONFLICT, reply->message);
    else
        attempt_deletion(submission);
}

static void attempt_deletion(struct submission *submission)
{
    struct cache *cache = submission->cache;
    const struct core_request request = {
        .verb = CORE_DELETE, .key = submission->key, .dry_run = submission->dry_run};
    struct backend_write write;
    struct error error = ERROR_INIT;
    json_auto_t *live = NULL;
    submission->began = cache_begin_read(cache);
    if (plan(cache, &request, &write, &live, &error) < 0)
        end_deletion(submission, error.code, error.message);
    else
        cache->backend->put(cache->api, &write, on_deleted, submission);
    json_decref(write.object);
}

void backend_delete(struct api *api, const struct core_request *request,
                    void (*reply)(void *user, enum error_code code, const char *message,
                                  struct bytes object),
                    void *user)
{
    struct submission *submission =
        submission_new(cache_of(api, model_key_kind(request->key)), request);
    submission->reply = reply;
    submission->user = user;
    attempt_deletion(submission);
}
