/* Fuzzes registry data that is parsed before any digest is verified. The first byte selects the
 * input type:
 * - C: the value of a WWW-Authenticate header.
 * - U: a base URL, a line feed, and a reference relative to it.
 * - R: a response, in fragments whose size the second byte gives.
 * Checks that nothing crashes, and that no accepted string could inject a line into a request. */
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "http1/response.h"
#include "http1/url.h"
#include "src/node/registry/challenge.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

static void check_text(const char *text)
{
    for (; *text != '\0'; text++)
        ASSERT(*text >= ' ' && *text <= '~');
}

static void check_url(const struct http_url *url)
{
    char text[HTTP_AUTHORITY_BYTES_MAX];
    check_text(http_url_authority(url, text));
    check_text(url->target);
    ASSERT(strchr(url->target, ' ') == NULL && url->target[0] == '/' && url->port != 0);
}

static void parse_url(char *text)
{
    struct http_url url;
    struct http_url next;
    struct error error = ERROR_INIT;
    char *reference = strchr(text, '\n');
    if (reference != NULL)
        *reference++ = '\0';
    if (http_url_parse(text, &url, &error) < 0)
        return;
    check_url(&url);
    if (reference != NULL && http_url_resolve(&url, reference, &next, &error) == 0)
        check_url(&next);
}

static void parse_challenge(const char *text)
{
    static const char *const schemes[] = {"Bearer", "Basic"};
    struct challenge challenge;
    for (size_t i = 0; i < 2; i++)
        if (challenge_find(text, schemes[i], &challenge)) {
            check_text(challenge.realm);
            check_text(challenge.service);
            check_text(challenge.scope);
        }
}

static void on_body(void *context, struct bytes data)
{
    size_t *body_bytes = context;
    *body_bytes += data.size_bytes;
}

static void parse_response(const uint8_t *data, size_t size_bytes, size_t piece_bytes)
{
    struct http1_response response = {.status = 0};
    struct error error = ERROR_INIT;
    size_t body_bytes = 0;
    int result = 0;
    response.on_body = on_body;
    response.context = &body_bytes;
    for (size_t at = 0; result == 0 && at < size_bytes; at += piece_bytes) {
        size_t left_bytes = size_bytes - at;
        result = http1_response_feed(
            &response,
            (struct bytes){data + at, left_bytes < piece_bytes ? left_bytes : piece_bytes}, &error);
    }
    if (result == 0)
        (void)http1_response_eof(&response, &error);
    ASSERT(body_bytes <= size_bytes);
    for (size_t i = 0; i < response.headers_count; i++)
        ASSERT(http1_response_header(&response, response.headers[i].name, 0) != NULL);
    http1_response_fini(&response);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    if (size_bytes < 2)
        return 0;
    if (data[0] == 'R') {
        parse_response(data + 2, size_bytes - 2, data[1] + (size_t)1);
        return 0;
    }
    char *text = mem_strndup((const char *)data + 1, size_bytes - 1);
    if (data[0] == 'U')
        parse_url(text);
    else
        parse_challenge(text);
    mem_free(text);
    return 0;
}
