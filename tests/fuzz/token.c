/* Fuzzes service account tokens. Checks that unsigned input is rejected, and that a token opens
 * only under its own key and yields its original claims.
 *
 * The input is used both as a token and as the names inside one. */
#include <string.h>

#include "api/token.h"
#include "base/assert.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

static void make_and_open(const struct wire_ring_key *key, const struct wire_ring_key *other,
                          const char *name)
{
    struct buf token = BUF_INIT;
    const struct token_claims claims = {.namespace_name = "default",
                                        .account = name,
                                        .account_uid = "",
                                        .pod_name = name,
                                        .pod_uid = "",
                                        .issued_wall_s = 1,
                                        .expires_wall_s = 2};
    token_format(key, &claims, &token);
    json_t *payload = token_open(key, buf_text(&token));
    ASSERT(strcmp(field_text(json_object_get(payload, "kubernetes.io"), "pod.name"), name) == 0);
    ASSERT(token_open(other, buf_text(&token)) == NULL);
    json_decref(payload);
    buf_fini(&token);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    const struct wire_ring_key key = {.secret = {1}}, other = {.secret = {2}};
    char *text = mem_strndup((const char *)data, size_bytes);
    ASSERT(token_open(&key, text) == NULL);
    json_t *name = json_string(text); /* NULL if not UTF-8, which cannot happen for real names. */
    if (name != NULL && strlen(text) <= 253)
        make_and_open(&key, &other, text);
    json_decref(name);
    mem_free(text);
    return 0;
}
