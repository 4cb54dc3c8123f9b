/* The responses to open ACME HTTP-01 challenges (RFC 8555 8.3). */
#include <stdio.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/ingress/http/http_internal.h"

#define KEY_BYTES_MAX 1024

struct challenge {
    RB_ENTRY(challenge) node;
    char *key, *response;
};

TREE_GENERATE_BY_STRING(challenges, challenge, node, key)

bool http_set_challenge(void *context, struct bytes key, struct bytes value)
{
    struct http *http = context;
    struct challenge *challenge = MEM_NEW(struct challenge);
    challenge->key = mem_strndup((const char *)key.data, key.size_bytes);
    struct challenge *old = RB_INSERT(challenges, &http->challenges, challenge);
    if (old != NULL) {
        mem_free(challenge->key);
        mem_free(challenge);
        challenge = old;
    }
    mem_free(challenge->response);
    if (value.size_bytes > 0) {
        challenge->response = mem_strndup((const char *)value.data, value.size_bytes);
        return true;
    }
    RB_REMOVE(challenges, &http->challenges, challenge);
    mem_free(challenge->key);
    mem_free(challenge);
    return true;
}

const char *challenges_find(struct http *http, const struct http1_head *head)
{
    char host[ROUTE_HOST_BYTES_MAX], prefix[KEY_BYTES_MAX];
    const size_t skipped_bytes = sizeof(ROUTES_ACME_CHALLENGE_PATH) - 1;
    if (RB_EMPTY(&http->challenges) || !routes_is_acme_challenge(head->target) ||
        head->target.size_bytes > KEY_BYTES_MAX - ROUTE_HOST_BYTES_MAX)
        return NULL;
    routes_clean_host(head->host, host);
    TEXT_FORMAT(prefix, "%s %.*s ", host, (int)(head->target.size_bytes - skipped_bytes),
                (const char *)head->target.data + skipped_bytes);
    const struct challenge *challenge =
        RB_NFIND(challenges, &http->challenges, &(struct challenge){.key = prefix});
    return challenge != NULL && string_has_prefix(challenge->key, prefix) ? challenge->response
                                                                          : NULL;
}
