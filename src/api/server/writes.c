/* Runs each write (write/stages.h), and gets what it needs to continue, such as the answer of a
 * webhook. Every wait but that for a commit ends with `request_restart`. The request then gets its
 * turn on the event loop, and passes the router's checks again before its write resumes. */
#include "src/api/server/writes.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/text.h"
#include "shoal/quarantine.h"
#include "src/api/admission/admit.h"
#include "src/api/admission/step.h"
#include "src/api/auth/trust.h"
#include "src/api/backends/backend.h"
#include "src/api/custom/conversion.h"
#include "src/api/custom/definitions.h"
#include "src/api/majority/access_confirmation.h"
#include "src/api/request/pending.h"
#include "src/api/status/status.h"
#include "src/api/write/quota_coordinator.h"

/* A write fails with 504 if it still waits for an answer this long after it first did, as in
 * Kubernetes. The time does not count toward REQUEST_TIMEOUT_MS. */
#define ANSWERS_TIMEOUT_MS 34000
/* A write fails with 409 if it needs more answers, because its object keeps changing. */
#define ANSWERS_MAX 32
/* How often a write checks whether those before it have stopped using a quota. */
#define QUOTA_POLL_MS 2

static void step(struct write *write);

/* What a waiting write has started. */
struct write_wait {
    struct write *write;
    boot_ms_t since_boot_ms;
    struct admission_chain *chain;
    struct conversion *conversion;
};

static void release_wait(void *state)
{
    const struct write_wait *wait = state;
    if (wait->chain != NULL)
        admission_cancel(wait->chain);
    conversion_cancel(wait->conversion);
}

static struct write_wait *suspend(struct write *write, struct pending pending)
{
    pending.release = release_wait;
    struct write_wait *wait = request_suspend(write->request, sizeof(*wait), pending);
    *wait = (struct write_wait){.write = write, .since_boot_ms = api_now(write->api).boot_ms};
    return wait;
}

/* ---- Admission and conversion */

static void take_answer(struct write_wait *wait, json_t *answer)
{
    struct write *write = wait->write;
    wait->chain = NULL;
    wait->conversion = NULL;
    write->request->began_boot_ms += api_now(write->api).boot_ms - wait->since_boot_ms;
    write_answer(write, answer);
    write->is_confirmed = false; /* A slow webhook must not let a write outlast a revocation. */
    if (json_object_size(write->answers) <= ANSWERS_MAX)
        request_restart(write->request);
    else
        respond_failure(write->request, 409, "Conflict", NULL,
                        "the object kept changing while webhooks were called; try again");
}

static void on_admission(void *user, const struct admission_result *result)
{
    take_answer(user, json_pack("{s:O*, s:O*, s:O}", "failure", result->failure, "object",
                                result->object, "warnings", result->warnings));
}

/* The answer is the object, or the message of the failure. */
static void on_conversion(void *user, json_t *objects, const char *failure)
{
    take_answer(user, objects != NULL ? json_incref(json_array_get(objects, 0))
                                      : present_text(bytes_of_string(failure)));
}

static void on_answer_overdue(void *state)
{
    const struct write_wait *wait = state;
    respond_failure(wait->write->request, 504, "Timeout", NULL,
                    "Timeout: request did not complete within requested timeout");
}

static void await_answer(struct write *write)
{
    const struct write_question *question = &write->question;
    if (write->answers_deadline_boot_ms == 0)
        write->answers_deadline_boot_ms = api_now(write->api).boot_ms + ANSWERS_TIMEOUT_MS;
    struct write_wait *wait =
        suspend(write, (struct pending){.due = on_answer_overdue,
                                        .due_boot_ms = write->answers_deadline_boot_ms});
    if (write->need == WRITE_NEEDS_ADMISSION) {
        wait->chain = admit_start(write->request, question->phase, question->operation,
                                  question->object, question->old_object, on_admission, wait);
        return;
    }
    json_auto_t *objects = json_pack("[O]", question->object);
    wait->conversion = conversion_start(write->api, access_tenant(write->request), question->kind,
                                        objects, on_conversion, wait);
}

/* ---- Other nodes and other writes */

static void await_copy(struct write *write)
{
    struct model_key key;
    const bool has_key = write_path_key(write, &key);
    ASSERT(has_key);
    if (write->path.kind->unreplicated)
        backend_handle(write->request, &write->path);
    else
        pending_fetch_key(write->request, &key);
}

static void on_confirmed(struct api_request *request)
{
    request->write->is_confirmed = true;
    request_restart(request);
}

/* The other node has found that the write gives access. It is forwarded again afterward. */
static void confirm_forwarded(struct api_request *request)
{
    request->write->has_forwarded = false;
    confirm_access(request, on_confirmed);
}

/* One blocked link must not stop writes, so the write resumes here if this node cannot connect.
 * Only a plain apply may run twice. */
static void forward_write(struct write *write)
{
    write->has_forwarded = true;
    relay_or_restart(write->request, write->receiver, write->receiver_role,
                     write->core_request.commit == CORE_COMMIT_PREFER_COORDINATED,
                     confirm_forwarded);
}

static void poll_quota_turn(void *state)
{
    struct write *write = ((struct write_wait *)state)->write;
    if (quota_coordinator_is_busy(write))
        write->request->pending.due_boot_ms = api_now(write->api).boot_ms + QUOTA_POLL_MS;
    else
        request_restart(write->request);
}

/* ---- The commit */

static void on_committed(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct api_request *request = request_resume(user);
    const struct write_outcome outcome = {code, message, object};
    if (request == NULL)
        return;
    request->write->outcome = &outcome;
    step(request->write);
}

static void await_commit(struct write *write)
{
    const struct api_host *host = &write->api->host;
    if (write->path.kind->unreplicated)
        backend_submit(write->request, write->path.kind, &write->core_request);
    else
        host->submit(host->context, &write->core_request, on_committed,
                     request_await(write->request, true));
}

/* ---- Stepping */

/* Returns a digest of what the stages before validation depend on: the object, its definition, the
 * rights of users, and the mutating webhooks. A computed status can differ on every read, so it
 * counts only if it changes the resourceVersion. A stored status always counts, because one that
 * arrives after a later version of its object does not change it. */
static struct write_digest facts_of(const struct write *write)
{
    const struct definition *definition = write->request->definition;
    struct api *api = write->api;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct store_object stored = {.key = NULL};
    const bool has_key = write_path_key(write, &key);
    if (has_key)
        (void)core_raw_object(api->host.core, model_key_format(&key, text), &stored);
    json_t *found = has_key ? object_find(api, &write->path) : NULL, *object = json_copy(found);
    const struct store_object *status = found != NULL && status_may_be_stored(write->path.kind)
                                            ? core_get(api->host.core, status_key(found, text))
                                            : NULL;
    json_object_del(object, "status");
    json_decref(found);
    return write_digest_of(json_pack(
        "[o?, I, I, I, I, I]", object, (json_int_t)stored.version.hlc,
        (json_int_t)(status != NULL ? status->version.hlc : 0),
        (json_int_t)(definition != NULL ? definition->spec_hash : 0),
        (json_int_t)api->credentials.changes_count,
        (json_int_t)admission_fingerprint(api, &model_kind_mutatingwebhookconfiguration)));
}

static bool has_read(const struct write *write)
{
    return write->position.stage != write->start.stage;
}

static void step(struct write *write)
{
    const enum write_need need = write_step(write);
    if (need != WRITE_NEEDS_NOTHING && need != WRITE_NEEDS_COMMIT && has_read(write))
        write->facts = facts_of(write);
    switch (need) {
    case WRITE_NEEDS_NOTHING:
        write_free(write);
        break;
    case WRITE_NEEDS_COPY:
        await_copy(write);
        break;
    case WRITE_NEEDS_ADMISSION:
    case WRITE_NEEDS_CONVERSION:
        await_answer(write);
        break;
    case WRITE_NEEDS_FORWARDING:
        forward_write(write);
        break;
    case WRITE_NEEDS_QUOTA_TURN:
        (void)suspend(write,
                      (struct pending){.times_out = true,
                                       .due = poll_quota_turn,
                                       .due_boot_ms = api_now(write->api).boot_ms + QUOTA_POLL_MS});
        break;
    case WRITE_NEEDS_CONFIRMATION:
        confirm_access(write->request, on_confirmed);
        break;
    case WRITE_NEEDS_TRUST:
        trust_store(write->request);
        break;
    case WRITE_NEEDS_COMMIT:
        await_commit(write);
        break;
    case WRITE_NEEDS_REREAD:
        request_restart(write->request);
        break;
    }
}

void writes_run(struct write *write)
{
    ASSERT(write->state < WRITE_COMMITTING);
    write->path = write->request->subject; /* The kind of a custom resource may have changed. */
    if (!has_read(write) || !string_equal(facts_of(write).text, write->facts.text))
        write_read_again(write);
    step(write);
}
