#include "src/api/write/stages.h"

#include <stdio.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/state_table.h"
#include "model/encoding/json_writer.h"
#include "shoal/coordinator.h"

#define TO(state) STATE_BIT(WRITE_##state)

/* Admission sees the body of a subresource before Shoal validates the object that results, so
 * reviewing can also come first. */
static const struct state_row write_states[] = {
    [WRITE_READING] = {"reading", TO(MUTATING) | TO(VALIDATING) | TO(REVIEWING) | TO(FINISHED)},
    [WRITE_MUTATING] = {"mutating", TO(READING) | TO(VALIDATING) | TO(REVIEWING) | TO(FINISHED)},
    [WRITE_VALIDATING] = {"validating", TO(READING) | TO(REVIEWING) | TO(FINISHED)},
    [WRITE_REVIEWING] = {"reviewing", TO(READING) | TO(VALIDATING) | TO(COMMITTING) | TO(FINISHED)},
    /* It reads again after a conflict with the coordinator. */
    [WRITE_COMMITTING] = {"committing", TO(READING) | TO(RESPONDING) | TO(FINISHED)},
    /* It reads again between the two commits of a write to a status and its object. */
    [WRITE_RESPONDING] = {"responding", TO(READING) | TO(FINISHED)},
    [WRITE_FINISHED] = {"finished", 0},
};

/* ---- What a write holds */

/* The initializer of an array of the values that a commit no longer needs. */
#define DOCUMENTS_OF(write)                                                                        \
    {&(write)->current,                                                                            \
     &(write)->converted,                                                                          \
     &(write)->body,                                                                               \
     &(write)->document,                                                                           \
     &(write)->config,                                                                             \
     &(write)->live,                                                                               \
     &(write)->unmutated,                                                                          \
     &(write)->managers,                                                                           \
     &(write)->draft,                                                                              \
     &(write)->object.tree,                                                                        \
     &(write)->status.config,                                                                      \
     &(write)->status.shown,                                                                       \
     &(write)->status.stored,                                                                      \
     &(write)->status.written,                                                                     \
     &(write)->status.next,                                                                        \
     &(write)->question.object,                                                                    \
     &(write)->question.old_object}

bool write_keep(json_t **member, json_t *value)
{
    json_decref(*member);
    *member = value;
    return value != NULL;
}

void write_set_body(struct write *write, const json_t *json)
{
    buf_clear(&write->text);
    model_json_write_sorted(json, &write->text);
    write->core_request.body = bytes_of_buf(&write->text);
}

static void drop_documents(struct write *write)
{
    json_t **const values[] = DOCUMENTS_OF(write);
    for (size_t i = 0; i < ARRAY_LENGTH(values); i++)
        (void)write_keep(values[i], NULL);
}

static size_t held_bytes(struct write *write)
{
    json_t **const values[] = DOCUMENTS_OF(write);
    size_t size_bytes = request_json_bytes(write->answers);
    for (size_t i = 0; i < ARRAY_LENGTH(values); i++) {
        size_t first = 0;
        while (*values[first] != *values[i])
            first++;
        size_bytes += first == i ? request_json_bytes(*values[i]) : 0;
    }
    return size_bytes;
}

static void drop_validation(struct write *write)
{
    if (write->has_object)
        model_object_fini(&write->object);
    (void)write_keep(&write->draft, NULL);
    buf_fini(&write->text);
    write->has_object = write->request->response.is_harmful = false;
    write->validation.stage = NULL;
}

void write_start(struct api_request *request, const struct write_stage *stages)
{
    ASSERT(request->write == NULL && request->subject.kind != NULL);
    struct write *write = request->write = MEM_NEW(struct write);
    write->api = request->api;
    write->request = request;
    write->start = (struct write_position){stages, request->response.headers.size_bytes};
    write->position = write->start;
    write->seed = hash64_pair(++request->api->request_seed, request->arrived_wall_ms);
}

void write_free(struct write *write)
{
    if (write == NULL)
        return;
    ASSERT(write->request->write == write);
    write->request->write = NULL;
    drop_validation(write);
    drop_documents(write);
    json_decref(write->response);
    json_decref(write->answers);
    buf_fini(&write->token);
    mem_free(write);
}

/* ---- Transitions */

void write_read_again(struct write *write)
{
    STATE_SET(write_states, write->state, WRITE_READING);
    drop_validation(write);
    drop_documents(write);
    (void)write_keep(&write->response, NULL);
    write->is_unnamed = write->is_mutated = write->has_checked_fields = write->is_admitted = false;
    write->core_request = (struct core_request){.key = NULL};
    write->present = NULL;
    write->respond = NULL;
    write->outcome = NULL;
    write->position = write->start;
}

static void validate_again(struct write *write)
{
    STATE_SET(write_states, write->state, WRITE_VALIDATING);
    write->position = write->validation;
    write->core_request = write->unvalidated;
    drop_validation(write);
}

static bool run_stage(struct write *write, const struct write_stage *stage)
{
    write->position = (struct write_position){stage, write->request->response.headers.size_bytes};
    write->next = stage + 1;
    STATE_SET(write_states, write->state, stage->state);
    if (write->state == WRITE_VALIDATING && write->validation.stage == NULL) {
        write->validation = write->position;
        write->unvalidated = write->core_request;
    }
    /* Nothing is committed unless it has been validated since the last wait. */
    ASSERT(write->state != WRITE_COMMITTING || write->validation.stage != NULL);
    const bool is_done = stage->run != NULL && stage->run(write);
    ASSERT(!is_done || write->need == WRITE_NEEDS_NOTHING);
    return is_done;
}

enum write_need write_step(struct write *write)
{
    struct buf *headers = &write->request->response.headers;
    ASSERT(write->state != WRITE_FINISHED && request_is_running(write->request));
    ASSERT(write->position.headers_bytes <= headers->size_bytes);
    if (headers->size_bytes > 0)
        headers->data[headers->size_bytes = write->position.headers_bytes] = '\0';
    write->path = write->request->subject;
    write->need = WRITE_NEEDS_NOTHING;
    for (const struct write_stage *stage = write->position.stage; run_stage(write, stage);)
        stage = write->next;
    (void)write_keep(&write->stored, NULL);
    (void)write_keep(&write->shown, NULL);
    if (write->need == WRITE_NEEDS_NOTHING) {
        STATE_SET(write_states, write->state, WRITE_FINISHED);
        return WRITE_NEEDS_NOTHING;
    }
    ASSERT(request_is_running(write->request));
    if (write->need == WRITE_NEEDS_REREAD)
        write_read_again(write);
    else if (write->need == WRITE_NEEDS_COMMIT)
        drop_documents(write);
    else if (write->validation.stage != NULL)
        validate_again(write);
    write->request->held_bytes = held_bytes(write);
    return write->need;
}

bool write_continue(struct write *write, const struct write_stage *stages)
{
    write->next = stages;
    return true;
}

/* ---- Needs */

bool write_needs(struct write *write, enum write_need need)
{
    ASSERT(write->need == WRITE_NEEDS_NOTHING && need != WRITE_NEEDS_NOTHING);
    ASSERT(need != WRITE_NEEDS_COMMIT || write->state == WRITE_COMMITTING);
    write->need = need;
    return false;
}

bool write_forward(struct write *write, uint64_t node, const char *role)
{
    write->receiver = node;
    write->receiver_role = role;
    return write_needs(write, WRITE_NEEDS_FORWARDING);
}

struct write_digest write_digest_of(json_t *content)
{
    struct write_digest result;
    buf_auto_t text = BUF_INIT;
    uint8_t digest[SEAL_DIGEST_BYTES];
    model_json_write(content, &text);
    seal_digest(bytes_of_buf(&text), digest);
    for (size_t i = 0; i < sizeof(digest); i++)
        snprintf(result.text + 2 * i, 3, "%02x", digest[i]);
    json_decref(content);
    return result;
}

json_t *write_ask(struct write *write, enum write_need need, struct write_question question,
                  json_t *content)
{
    ASSERT(write->question.object == NULL && write->question.old_object == NULL);
    question.digest = write_digest_of(json_pack("[i, o]", (int)need, content));
    json_t *answer = json_object_get(write->answers, question.digest.text);
    if (answer != NULL)
        return answer;
    write->question = question;
    json_incref(question.object);
    json_incref(question.old_object);
    (void)write_needs(write, need);
    return NULL;
}

void write_answer(struct write *write, json_t *answer)
{
    ASSERT(write->need == WRITE_NEEDS_ADMISSION || write->need == WRITE_NEEDS_CONVERSION);
    if (write->answers == NULL)
        write->answers = json_object();
    json_object_set_new(write->answers, write->question.digest.text, answer);
    (void)write_keep(&write->question.object, NULL);
    (void)write_keep(&write->question.old_object, NULL);
    write->request->held_bytes = held_bytes(write);
}

bool write_path_key(const struct write *write, struct model_key *ret_key)
{
    const struct resource_path *path = &write->path;
    return path->name != NULL &&
           model_key_of(ret_key, path->kind, path->kind->namespaced ? path->namespace_name : "",
                        path->name);
}

bool write_fetches(struct write *write)
{
    const struct model_kind_info *kind = write->path.kind;
    struct model_key key;
    if (write->has_fetched || !kind->writable || !write_path_key(write, &key) ||
        (!kind->unreplicated && !core_has_coordinators(write->api->host.core)))
        return false;
    write->has_fetched = true;
    return !write_needs(write, WRITE_NEEDS_COPY);
}

bool write_lacks_object(struct write *write)
{
    if (!write_fetches(write))
        respond_not_found(write->request, write->path.kind, write->path.name);
    return false;
}
