/* Fuzzes service account tokens. Checks that unsigned input is rejected, and that a token opens
 * only under its own key and yields its original claims.
 *
 * The input is used both as a token and as a name inside one. */
#include <string.h>

#include "api/token_keys.h"
#include "base/assert.h"
#include "base/memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

static struct token_keys *keys, *other;

static void make_and_open(json_t *name)
{
    buf_auto_t token = BUF_INIT;
    json_auto_t *claims = json_pack("{s:O}", "sub", name);
    bool is_old = true;
    token_sign(keys, claims, json_string_value(name), &token);
    json_auto_t *payload = token_open(keys, buf_text(&token), &is_old);
    ASSERT(json_equal(payload, claims) && !is_old);
    ASSERT(token_open(other, buf_text(&token), &is_old) == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    bool is_old = false;
    if (keys == NULL) {
        keys = token_keys_new(&(struct authority_keys){.keys = {{.secret = {1}}}, .count = 1});
        other = token_keys_new(&(struct authority_keys){.keys = {{.secret = {2}}}, .count = 1});
    }
    char *text = mem_strndup((const char *)data, size_bytes);
    ASSERT(token_open(other, text, &is_old) == NULL);
    json_auto_t *name = json_string(text); /* NULL if not UTF-8, which real names are. */
    if (name != NULL && strlen(text) <= 253)
        make_and_open(name);
    mem_free(text);
    return 0;
}
