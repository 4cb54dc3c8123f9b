/* Lets a request wait for answers from outside the agent, such as those of webhooks.
 *
 * A handler looks up the answer to its question. If there is none, it starts the work and returns
 * without a response. Once all awaited answers have arrived, the request is handled again from the
 * beginning and finds them. The handler must therefore have had no side effects, and must ask the
 * same question again unless its inputs have changed. Answers are kept until the request ends. */
#ifndef SHOAL_API_REQUEST_ANSWERS_H
#define SHOAL_API_REQUEST_ANSWERS_H

#include "request.h"

/* A request fails with 504 if it still waits this long after it first did, as in Kubernetes. The
 * time does not count toward REQUEST_TIMEOUT_MS. */
#define ANSWERS_TIMEOUT_MS 34000
/* A request fails with 409 if it needs more rounds of answers, because its object keeps changing.
 */
#define ANSWERS_ROUNDS_MAX 32

/* The cryptographic hash of everything that an answer depends on. */
struct question {
    char hash[2 * 32 + 1];
    size_t content_bytes; /* Counts as the client's memory until the answer arrives. */
};
/* `topic` keeps the questions of different callers apart. */
struct question question_of(const char *topic, const json_t *content);

/* Returns the answer as a borrowed reference, or NULL if there is none yet. */
json_t *answers_find(const struct api_request *request, const struct question *question);
/* Suspends the request until `answers_give` is called with the result. A handler may await several
 * answers before it returns. If the request ends first, `cancel(state)` is called instead, and the
 * result is no longer valid. */
struct awaited *answers_await(struct api_request *request, const struct question *question,
                              void (*cancel)(void *state), void *state);
/* Takes ownership of `answer`, and frees `awaited`. The request continues in a later slice of the
 * event loop, so this may be called at any time. */
void answers_give(struct awaited *awaited, json_t *answer);
/* Cancels what the request waits for, and frees its answers. */
void answers_free(struct api_request *request);

#endif
