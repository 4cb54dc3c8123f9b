#include "tests/unit/api/client.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/memory.h"
#include "base/text.h"

void response_free(struct response *response)
{
    mem_free(response->head);
    mem_free(response->text);
    json_decref(response->json);
    *response = (struct response){.status = 0};
}

static size_t length_of(const char *head, bool *ret_chunked)
{
    const char *length = strcasestr(head, "\r\nContent-Length: ");
    *ret_chunked = strcasestr(head, "\r\nTransfer-Encoding: chunked") != NULL;
    ck_assert_msg((length != NULL) + *ret_chunked == !string_has_prefix(head, "HTTP/1.1 304"),
                  "no length, or two: %s", head);
    return length == NULL ? 0 : strtoul(length + strlen("\r\nContent-Length: "), NULL, 10);
}

/* Decodes a chunked body. Returns the number of bytes consumed, or 0 if the last chunk is
 * missing. */
static size_t join_chunks(const char *text, size_t size_bytes, struct buf *body)
{
    const char *at = text;
    for (;;) {
        char *end = NULL;
        if ((size_t)(at - text) >= size_bytes)
            return 0;
        size_t chunk_bytes = strtoul(at, &end, 16);
        ck_assert(end > at && strncmp(end, "\r\n", 2) == 0);
        at = end + 2;
        buf_append(body, at, chunk_bytes);
        at += chunk_bytes + 2;
        if (chunk_bytes == 0)
            return (size_t)(at - text);
    }
}

void take_response(struct rig_connection *connection, struct response *ret_response)
{
    api_flush(connection->rig->api);
    const char *text = buf_text(&connection->output);
    size_t size_bytes = connection->output.size_bytes;
    const char *blank = strstr(text, "\r\n\r\n");
    struct buf body = BUF_INIT;
    bool chunked = false;
    ck_assert_msg(blank != NULL && string_has_prefix(text, "HTTP/1.1 "), "no response: %s", text);
    size_t head_bytes = (size_t)(blank - text) + 4;
    *ret_response = (struct response){.head = mem_strndup(text, head_bytes)};
    ret_response->status = (int)strtol(text + 9, NULL, 10);
    size_t body_bytes = length_of(ret_response->head, &chunked);
    if (chunked) {
        body_bytes = join_chunks(text + head_bytes, size_bytes - head_bytes, &body);
        ck_assert_msg(body_bytes > 0, "the last chunk is missing");
    } else {
        ck_assert_uint_ge(size_bytes - head_bytes, body_bytes);
        buf_append(&body, text + head_bytes, body_bytes);
    }
    ret_response->text = mem_strndup(buf_text(&body), body.size_bytes);
    ret_response->json = json_loads(ret_response->text, JSON_REJECT_DUPLICATES, NULL);
    buf_consume(&connection->output, head_bytes + body_bytes);
    buf_fini(&body);
}

void ask(struct rig *rig, const char *method, const char *url, const char *content_type,
         const char *body, struct response *ret_response)
{
    struct rig_connection connection;
    struct buf request = BUF_INIT;
    rig_connect(rig, &connection);
    buf_printf(&request, "%s %s HTTP/1.1\r\nHost: x\r\n", method, url);
    if (body != NULL)
        buf_printf(&request, "Content-Type: %s\r\nContent-Length: %zu\r\n",
                   content_type != NULL ? content_type : "application/json", strlen(body));
    buf_printf(&request, "\r\n%s", body != NULL ? body : "");
    rig_put(&connection, request.data, request.size_bytes);
    rig_turn(rig, 10);
    take_response(&connection, ret_response);
    ck_assert_uint_eq(connection.output.size_bytes, 0);
    rig_hang_up(&connection);
    buf_fini(&request);
}

const char *at(const struct response *response, const char *path)
{
    char name[64];
    const json_t *json = response->json;
    for (const char *part = path; *part != '\0';) {
        size_t size_bytes = strcspn(part, ".");
        ck_assert_uint_lt(size_bytes, sizeof(name));
        memcpy(name, part, size_bytes);
        name[size_bytes] = '\0';
        json = json_object_get(json, name);
        part += size_bytes + (part[size_bytes] == '.');
    }
    const char *text = json_string_value(json);
    return text != NULL ? text : "";
}

void put_request(struct rig_connection *connection, const char *method, const char *url,
                 const char *headers, const char *body)
{
    struct buf text = BUF_INIT;
    buf_printf(&text, "%s %s HTTP/1.1\r\n%s%sContent-Length: %zu\r\n\r\n%s", method, url, headers,
               strstr(headers, "Content-Type") == NULL ? "Content-Type: application/json\r\n" : "",
               strlen(body), body);
    rig_put(connection, text.data, text.size_bytes);
    buf_fini(&text);
}

int ask_as(struct rig *rig, const char *token, const char *headers, const char *method,
           const char *url, const char *body, struct response *response)
{
    struct rig_connection connection;
    struct buf all = BUF_INIT;
    if (token != NULL)
        buf_printf(&all, "Authorization: Bearer %s\r\n", token);
    buf_append_text(&all, headers);
    rig_connect_as(rig, &connection, RIG_GUARDED);
    put_request(&connection, method, url, buf_text(&all), body != NULL ? body : "");
    rig_turn(rig, 10);
    response_free(response);
    take_response(&connection, response);
    rig_hang_up(&connection);
    buf_fini(&all);
    return response->status;
}
