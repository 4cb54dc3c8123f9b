#include "answers.h"

#include <stdio.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "model/encoding/json_writer.h"
#include "pending.h"
#include "seal/digest.h"

struct awaited {
    LIST_ENTRY(awaited) link;
    struct answers *answers;
    struct question question;
    void (*cancel)(void *state);
    void *state;
};

struct answers {
    struct api_request *request;
    json_t *known; /* By the hash of the question. */
    LIST_HEAD(, awaited) awaited;
    struct work work; /* Continues the request. */
    unsigned rounds_count;
    boot_ms_t deadline_boot_ms, waiting_since_boot_ms;
};

struct question question_of(const char *topic, const json_t *content)
{
    struct question question = {.content_bytes = request_json_bytes((json_t *)(uintptr_t)content)};
    struct buf text = BUF_INIT;
    uint8_t digest[SEAL_DIGEST_BYTES];
    buf_printf(&text, "%s\n", topic);
    model_json_write(content, &text);
    seal_digest(bytes_of_buf(&text), digest);
    for (size_t i = 0; i < sizeof(digest); i++)
        (void)snprintf(question.hash + 2 * i, 3, "%02x", digest[i]);
    buf_fini(&text);
    return question;
}

json_t *answers_find(const struct api_request *request, const struct question *question)
{
    const struct answers *answers = request->answers;
    return answers != NULL ? json_object_get(answers->known, question->hash) : NULL;
}

static boot_ms_t now_boot_ms(const struct api_request *request)
{
    return request->api->host.now(request->api->host.context).boot_ms;
}

static void resume(void *state)
{
    struct answers *answers = state;
    struct api_request *request = answers->request;
    request->began_boot_ms += now_boot_ms(request) - answers->waiting_since_boot_ms;
    if (++answers->rounds_count <= ANSWERS_ROUNDS_MAX)
        request_restart(request);
    else
        respond_failure(request, 409, "Conflict", NULL,
                        "the object kept changing while webhooks were called; try again");
}

static void time_out(void *state)
{
    const struct answers *answers = state;
    respond_failure(answers->request, 504, "Timeout", NULL,
                    "Timeout: request did not complete within requested timeout");
}

struct awaited *answers_await(struct api_request *request, const struct question *question,
                              void (*cancel)(void *state), void *state)
{
    struct answers *answers = request->answers;
    if (answers == NULL) {
        answers = request->answers = MEM_NEW(struct answers);
        answers->request = request;
        answers->known = json_object();
        answers->work = (struct work){.run = resume, .state = answers};
        answers->deadline_boot_ms = now_boot_ms(request) + ANSWERS_TIMEOUT_MS;
    }
    struct awaited *awaited = MEM_NEW(struct awaited);
    *awaited = (struct awaited){
        .answers = answers, .question = *question, .cancel = cancel, .state = state};
    LIST_INSERT_HEAD(&answers->awaited, awaited, link);
    request->held_bytes += question->content_bytes;
    work_cancel(request->api, &answers->work);
    answers->waiting_since_boot_ms = now_boot_ms(request);
    request->pending = (struct pending){
        .state = answers, .due = time_out, .due_boot_ms = answers->deadline_boot_ms};
    return awaited;
}

void answers_give(struct awaited *awaited, json_t *answer)
{
    struct answers *answers = awaited->answers;
    answers->request->held_bytes -= awaited->question.content_bytes;
    answers->request->held_bytes += request_json_bytes(answer);
    (void)json_object_set_new(answers->known, awaited->question.hash, answer);
    LIST_REMOVE(awaited, link);
    mem_free(awaited);
    if (LIST_EMPTY(&answers->awaited))
        work_later(answers->request->api, &answers->work);
}

void answers_free(struct api_request *request)
{
    struct answers *answers = request->answers;
    if (answers == NULL)
        return;
    for (struct awaited *awaited = LIST_FIRST(&answers->awaited), *next = NULL; awaited != NULL;
         awaited = next) {
        next = LIST_NEXT(awaited, link);
        awaited->cancel(awaited->state);
        mem_free(awaited);
    }
    work_cancel(answers->request->api, &answers->work);
    json_decref(answers->known);
    mem_free(answers);
    request->answers = NULL;
}
