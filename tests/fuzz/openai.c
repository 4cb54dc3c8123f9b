/* Fuzzes the scanner that finds the model of an OpenAI request. The input is a whole request.
 * Checks that the result does not depend on how the body is split, that it agrees with jansson for
 * valid JSON, and that the name can be put into a response. */
#include "routing/openai.h"

#include <string.h>

#include <jansson.h>

#include "base/assert.h"
#include "base/text.h"
#include "routing/fields.h"

static void compare_with_jansson(struct bytes body, const struct openai_request *request,
                                 bool is_valid)
{
    json_auto_t *root =
        json_loadb((const char *)body.data, body.size_bytes, JSON_REJECT_DUPLICATES, NULL);
    /* jansson allows deeper nesting, and stops at some NULs. */
    if (!json_is_object(root) || body.size_bytes > 2 * OPENAI_DEPTH_MAX ||
        memchr(body.data, 0, body.size_bytes) != NULL)
        return;
    const json_t *model = json_object_get(root, "model");
    if (!is_valid) { /* Valid JSON is rejected only for a key that resembles "model". */
        ASSERT(strstr(request->problem, "one model") != NULL);
        return;
    }
    ASSERT(model == NULL || json_is_string(model));
    ASSERT(request->has_name == json_is_string(model));
    if (request->has_name && strchr(request->name, ' ') == NULL)
        ASSERT(string_equal(request->name, json_string_value(model)));
}

static void check_response(const char *name)
{
    buf_auto_t text = BUF_INIT;
    openai_write_model(name, "owner", 0, &text);
    json_auto_t *model = json_loads(buf_text(&text), 0, NULL);
    ASSERT(model != NULL && string_equal(json_string_value(json_object_get(model, "id")), name));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    static struct http1_head head;
    struct openai_request whole, split;
    struct bytes type;
    unsigned status = 0;
    if (http1_read_request((struct bytes){data, size_bytes}, &head, &status) != HTTP1_COMPLETE)
        return 0;
    const struct bytes body = {data + head.size_bytes, size_bytes - head.size_bytes};
    head.body = body.size_bytes > 0 ? HTTP1_BODY_CHUNKED : HTTP1_BODY_NONE;
    openai_request_init(&whole, &head);
    split = whole;
    const bool is_valid = body.size_bytes == 0 || openai_request_scan(&whole, body, true);
    bool are_pieces_valid = true;
    for (size_t i = 0; i < body.size_bytes && are_pieces_valid; i++)
        are_pieces_valid =
            openai_request_scan(&split, (struct bytes){body.data + i, 1}, i + 1 == body.size_bytes);
    ASSERT(is_valid == are_pieces_valid && whole.has_name == split.has_name &&
           string_equal(whole.name, split.name));
    check_response(whole.name);
    if (!fields_find(&head, "content-type", &type) &&
        !fields_find(&head, "content-encoding", &type) &&
        memchr(head.target.data, '?', head.target.size_bytes) == NULL)
        compare_with_jansson(body, &whole, is_valid);
    return 0;
}
